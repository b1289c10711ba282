
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET @OLD_CHARACTER_SET_RESULTS=@@CHARACTER_SET_RESULTS */;
/*!40101 SET @OLD_COLLATION_CONNECTION=@@COLLATION_CONNECTION */;
/*!40101 SET NAMES utf8mb4 */;
/*!40103 SET @OLD_TIME_ZONE=@@TIME_ZONE */;
/*!40103 SET TIME_ZONE='+00:00' */;
/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */;
/*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;
DROP TABLE IF EXISTS `_sqlx_migrations`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `_sqlx_migrations` (
  `version` bigint(20) NOT NULL,
  `description` text NOT NULL,
  `installed_on` timestamp NOT NULL DEFAULT current_timestamp(),
  `success` tinyint(1) NOT NULL,
  `checksum` blob NOT NULL,
  `execution_time` bigint(20) NOT NULL,
  PRIMARY KEY (`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `_sqlx_migrations` WRITE;
/*!40000 ALTER TABLE `_sqlx_migrations` DISABLE KEYS */;
INSERT INTO `_sqlx_migrations` VALUES
(1,'product stocks','2026-12-31 20:56:32',1,0xD12B4F879DB2936C4FB2C7C49D10A9ECF902B521DE0921AE199A975DD2E0B884EA8DD385405EA3F26FC58C26668D18A0,3118380),
(2,'product stock logs','2026-12-31 20:56:32',1,0x6BE10018B5DE14B53879F1925EEED58A9F94C76F1D6F58ABF56FF01B08E7968F98A60D5ED645E60E64A1BD29CAEA351D,2703000),
(3,'stock holds','2026-12-31 20:56:32',1,0x183BB8EB370CE72B01ABC65AD66740A0A71001713BA249EBB3429695C13BA7E851736DE20F3619B0F53ED0154945DDC9,2932691),
(4,'stock lock nodes','2026-12-31 20:56:32',1,0x27E1E0D6AB45DC7DF0687042F426F352EBD250E24B67A7D35F417884376CC27C2DE6454E76DDCE7EE790E4F6EB6718B3,2059673),
(5,'stock holds lapsed','2026-12-31 20:56:32',1,0xFDBAECE1E3C2D66D104CF6E472C0610B609A1528F3D0E85148C1AAFB6ABB0B2544D5C02154CFDB0914D1F6C25DF480DD,3262650),
(6,'product stock logs notes','2026-12-31 20:56:32',1,0xD9C3CF0FF552ECE8C69AC894084287D28A3436772CC724A274D1B203B7C94F5EC1643FB9B7AAC1F3E3BF66D1E1EFA50A,3116406),
(7,'stock skus','2026-12-31 20:56:32',1,0x49F97C6C389E6A5DF32637C850D05F1D4732099CBC218BE951D834BDFEF4557AB34725EA5D2624496F6D1BED54047163,2071946),
(8,'product stocks warehouse','2026-12-31 20:56:32',1,0x72DB9E8B41617603ABA8ECC91436B96927B634EB7A81BD930083A33E8B97CC86538360D80CA7923ECEA14D3226A37C11,3708577),
(9,'stock holds open','2026-12-31 20:56:32',1,0x5A7463BD7418E1F04CA8656DF502309C00BC841AE1FE17018CD1279B96ADE096A6228BBA39EC1C8832AE4EB8C9D149FD,3479618),
(10,'stock feed','2026-12-31 20:56:32',1,0xB9CC2D9128B4448BB92030CFD38F4E5E9E3AB776A8CF3FCEB78A754E61CA1980544146D4D370499101DC27EDC6F4918B,2185229),
(11,'stock instances','2026-12-31 20:56:32',1,0x8485325FFDC59FCEF16EEDF2758289971213D562A263A706AB5967D5EB16E6343A40E8D8CBD1470A672DF5772A54305E,1848748),
(12,'stock holds totals','2026-12-31 20:56:32',1,0x1700D4E1CC9137EF1DA0DFB213A49347B41104A93EB24399A62E02D5DC2566330317240E084F13D368BE39F102526D1D,3694872),
(13,'stock holds live','2026-12-31 20:56:32',1,0x67026F5D0F5D3C203DD1F37D5EBC3D5F8613CEA43B2A2A413EFA0500E4F211D8FDF685A0B3FDE1081BD622A5521D086E,4365339),
(14,'stock customer orders','2026-12-31 20:56:32',1,0xFB52EFCDFD7DAD68856D0F7D029473B484F75D6F6639B3B7778479656B5775495C73A3E6B15BC9812351932E3AF2D7A7,2295857),
(15,'product stock logs lost lines','2026-12-31 20:56:32',1,0x68CFA826F719F15B4174449B704F1280903FED053183728E4677B61FC4CE1A6064715D1A25AD7953505D4F5C8C458032,3159667),
(16,'stock former skus','2026-12-31 20:56:32',1,0x5ADFD236B5D1E66C0C26B2E675323497B5851D4599657032229301E0E9DF0DB8A0EA1999D551B6679A8A38B64DAE53E2,1859177),
(17,'stock facts','2026-12-31 20:56:32',1,0xD4117AEF6FD05EBE6CA168B63827D6682D863375D83D11F71AD007B10ECF6B5E0BAD8C02D3F88855101D9106B0BD4A93,2021883);
/*!40000 ALTER TABLE `_sqlx_migrations` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `product_stock_logs`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product_stock_logs` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `stock_id` bigint(20) NOT NULL,
  `variant_id` bigint(20) NOT NULL,
  `warehouse_id` bigint(20) NOT NULL,
  `request_id` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `position` bigint(20) NOT NULL,
  `order_id` varchar(64) CHARACTER SET ascii COLLATE ascii_bin DEFAULT NULL,
  `expires_in` bigint(20) DEFAULT NULL,
  `action` varchar(16) NOT NULL,
  `quantity` bigint(20) NOT NULL,
  `before_stock` bigint(20) NOT NULL,
  `before_available` bigint(20) NOT NULL,
  `before_locked` bigint(20) NOT NULL,
  `before_reserved` bigint(20) NOT NULL,
  `after_stock` bigint(20) NOT NULL,
  `after_available` bigint(20) NOT NULL,
  `after_locked` bigint(20) NOT NULL,
  `after_reserved` bigint(20) NOT NULL,
  `fence` bigint(20) DEFAULT NULL,
  `version` bigint(20) NOT NULL,
  `created_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  `reason` varchar(32) DEFAULT NULL,
  `reference` varchar(64) DEFAULT NULL,
  `asked` varchar(400) CHARACTER SET ascii COLLATE ascii_general_ci DEFAULT NULL,
  `lost_lines` text CHARACTER SET ascii COLLATE ascii_general_ci DEFAULT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `product_stock_logs_version` (`stock_id`,`version`),
  UNIQUE KEY `product_stock_logs_request` (`request_id`,`position`),
  CONSTRAINT `product_stock_logs_quantity` CHECK (`quantity` >= 0),
  CONSTRAINT `product_stock_logs_before` CHECK (`before_stock` = `before_available` + `before_locked` + `before_reserved`),
  CONSTRAINT `product_stock_logs_after` CHECK (`after_stock` = `after_available` + `after_locked` + `after_reserved`)
) ENGINE=InnoDB AUTO_INCREMENT=82 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stock_logs` WRITE;
/*!40000 ALTER TABLE `product_stock_logs` DISABLE KEYS */;
INSERT INTO `product_stock_logs` VALUES
(4,2,1,5,'0663f4422b5746f1fe0cd6f9e400bd77',0,NULL,NULL,'reset',20,0,0,0,0,20,20,0,0,NULL,0,'2026-12-31 20:56:33.570741',NULL,NULL,NULL,NULL),
(5,3,2,0,'0663f4422b6dbe4684d2ba011fc843d1',0,NULL,NULL,'reset',50,0,0,0,0,50,50,0,0,NULL,0,'2026-12-31 20:56:33.576511',NULL,NULL,NULL,NULL),
(6,4,3,0,'0663f4422b80af0b4932269c6a912c8c',0,NULL,NULL,'reset',0,0,0,0,0,0,0,0,0,NULL,0,'2026-12-31 20:56:33.581427',NULL,NULL,NULL,NULL),
(7,5,9,0,'0663f4422b90ef66bd260f5940f591d6',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2026-12-31 20:56:33.585544',NULL,NULL,NULL,NULL),
(8,6,10,0,'0663f4422b9f1c7b070ef5aab03eb9f6',0,NULL,NULL,'reset',12,0,0,0,0,12,12,0,0,NULL,0,'2026-12-31 20:56:33.589145',NULL,NULL,NULL,NULL),
(9,7,9007199254740991,9007199254740991,'0663f4422bacc94c6ddc52ca8b98070b',0,NULL,NULL,'reset',9007199254740991,0,0,0,0,9007199254740991,9007199254740991,0,0,NULL,0,'2026-12-31 20:56:33.592612',NULL,NULL,NULL,NULL),
(10,1,1,0,'open-lock',0,'open',NULL,'lock',3,100,100,0,0,100,97,3,0,1798750593594642,3,'2026-12-31 20:56:33.597215',NULL,NULL,NULL,NULL),
(11,1,1,0,'long-lock',0,'long',315360000,'lock',4,100,97,3,0,100,93,7,0,1798750593594642,4,'2026-12-31 20:56:33.601986',NULL,NULL,NULL,NULL),
(12,1,1,0,'paid-lock',0,'paid',315360000,'lock',5,100,93,7,0,100,88,12,0,1798750593594642,5,'2026-12-31 20:56:33.606963',NULL,NULL,NULL,NULL),
(13,1,1,0,'paid-reserve',0,'paid',NULL,'reserve',5,100,88,12,0,100,88,7,5,1798750593594642,6,'2026-12-31 20:56:33.615981',NULL,NULL,NULL,NULL),
(14,2,1,5,'shipped-lock',0,'shipped',NULL,'lock',6,20,20,0,0,20,14,6,0,1798750593619502,1,'2026-12-31 20:56:33.621971',NULL,NULL,NULL,NULL),
(15,2,1,5,'shipped-reserve',0,'shipped',NULL,'reserve',6,20,14,6,0,20,14,0,6,1798750593619502,2,'2026-12-31 20:56:33.627006',NULL,NULL,NULL,NULL),
(16,2,1,5,'shipped-release',0,'shipped',NULL,'release',2,20,14,0,6,20,16,0,4,1798750593619502,3,'2026-12-31 20:56:33.632281',NULL,NULL,NULL,NULL),
(17,2,1,5,'shipped-deduct',0,'shipped',NULL,'deduct',4,20,16,0,4,16,16,0,0,1798750593619502,4,'2026-12-31 20:56:33.636568',NULL,NULL,NULL,NULL),
(18,3,2,0,'expired-lock',0,'expired',1,'lock',7,50,50,0,0,50,43,7,0,1798750593639699,1,'2026-12-31 20:56:33.642200',NULL,NULL,NULL,NULL),
(19,3,2,0,'expire:6:1798750594642342:7',0,'expired',NULL,'unlock',7,50,43,7,0,50,50,0,0,NULL,2,'2026-12-31 20:56:35.490109',NULL,NULL,NULL,NULL),
(20,1,1,0,'basket-lock',0,'basket',NULL,'lock',1,100,88,7,5,100,87,8,5,NULL,7,'2026-12-31 20:56:35.503291',NULL,NULL,NULL,NULL),
(21,3,2,0,'basket-lock',1,'basket',NULL,'lock',2,50,50,0,0,50,48,2,0,NULL,3,'2026-12-31 20:56:35.503291',NULL,NULL,NULL,NULL),
(22,3,2,0,'no-order-lock',0,NULL,NULL,'lock',3,50,48,2,0,50,45,5,0,1798750595506607,4,'2026-12-31 20:56:35.508606',NULL,NULL,NULL,NULL),
(23,3,2,0,'no-order-unlock',0,NULL,NULL,'unlock',1,50,45,5,0,50,46,4,0,1798750595506607,5,'2026-12-31 20:56:35.512609',NULL,NULL,NULL,NULL),
(24,4,3,0,'goods',0,NULL,NULL,'add',9,0,0,0,0,9,9,0,0,1798750595515528,1,'2026-12-31 20:56:35.517657',NULL,NULL,NULL,NULL),
(25,4,3,0,'counted',0,NULL,NULL,'reset',4,9,9,0,0,4,4,0,0,1798750595515528,2,'2026-12-31 20:56:35.521705',NULL,NULL,NULL,NULL),
(26,7,9007199254740991,9007199254740991,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',0,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',NULL,'lock',9007199254740991,9007199254740991,9007199254740991,0,0,9007199254740991,0,9007199254740991,0,1798750595524719,1,'2026-12-31 20:56:35.527387',NULL,NULL,NULL,NULL),
(27,8,11,0,'0663f442495d4c4356ef70ebaead4478',0,NULL,NULL,'reset',9,0,0,0,0,9,9,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(28,9,20,0,'0663f442495d5aa735bfc6e5ead2935e',0,NULL,NULL,'reset',4,0,0,0,0,4,4,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(29,10,20,1,'0663f442495d5c69604f0006020f2ace',0,NULL,NULL,'reset',40,0,0,0,0,40,40,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(30,11,21,0,'0663f442495d5df3421d2137ea57e513',0,NULL,NULL,'reset',15,0,0,0,0,15,15,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(31,12,19440292398,0,'0663f442495d5dece97ba3ce2cc7f6e9',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(32,13,9007199254740993,0,'0663f442495d5e5bc28f3fec877f3faa',0,NULL,NULL,'reset',25,0,0,0,0,25,25,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(33,14,9223372036854775807,9223372036854775807,'0663f442495d60158333d9632439ecbd',0,NULL,NULL,'reset',8,0,0,0,0,8,8,0,0,NULL,0,'2026-12-31 20:56:35.538437',NULL,NULL,NULL,NULL),
(34,10,20,1,'cart-lock',0,'cart',600,'lock',5,40,40,0,0,40,35,5,0,NULL,1,'2026-12-31 20:56:35.544952',NULL,NULL,'keep 1, first of 7,0,1',NULL),
(35,12,19440292398,0,'cart-lock',1,'cart',600,'lock',3,30,30,0,0,30,27,3,0,NULL,1,'2026-12-31 20:56:35.544952',NULL,NULL,NULL,NULL),
(36,10,20,1,'cart-extend',0,'cart',315360000,'lock',0,40,35,5,0,40,35,5,0,NULL,2,'2026-12-31 20:56:35.552422','für 📦','D-7','whole order',NULL),
(37,12,19440292398,0,'cart-extend',1,'cart',315360000,'lock',0,30,27,3,0,30,27,3,0,NULL,2,'2026-12-31 20:56:35.552422','für 📦','D-7','whole order',NULL),
(38,14,9223372036854775807,9223372036854775807,'sold-lock',0,'sold',315360000,'lock',2,8,8,0,0,8,6,2,0,1798750595557295,1,'2026-12-31 20:56:35.559745','für 📦','D-7','keep 1',NULL),
(39,14,9223372036854775807,9223372036854775807,'sold-reserve',0,'sold',NULL,'reserve',2,8,6,2,0,8,6,0,2,1798750595557295,2,'2026-12-31 20:56:35.566734','für 📦','D-7','whole order',NULL),
(40,12,19440292398,0,'cancelled-lock',0,'cancelled',315360000,'lock',1,30,27,3,0,30,26,4,0,1798750595570391,3,'2026-12-31 20:56:35.572738',NULL,NULL,NULL,NULL),
(41,12,19440292398,0,'cancelled-unlock',0,'cancelled',NULL,'unlock',1,30,26,4,0,30,27,3,0,1798750595570391,4,'2026-12-31 20:56:35.579360','für 📦','D-7','whole order',NULL),
(42,12,19440292398,0,'refunded-lock',0,'refunded',315360000,'lock',2,30,27,3,0,30,25,5,0,1798750595570391,5,'2026-12-31 20:56:35.584776',NULL,NULL,NULL,NULL),
(43,12,19440292398,0,'refunded-reserve',0,'refunded',NULL,'reserve',2,30,25,5,0,30,25,3,2,1798750595570391,6,'2026-12-31 20:56:35.591005',NULL,NULL,'whole order',NULL),
(44,12,19440292398,0,'refunded-release',0,'refunded',NULL,'release',2,30,25,3,2,30,27,3,0,1798750595570391,7,'2026-12-31 20:56:35.597282','für 📦','D-7','whole order',NULL),
(45,12,19440292398,0,'sent-lock',1,'sent',315360000,'lock',4,30,27,3,0,30,23,7,0,NULL,8,'2026-12-31 20:56:35.603948',NULL,NULL,NULL,NULL),
(46,13,9007199254740993,0,'sent-lock',0,'sent',315360000,'lock',3,25,25,0,0,25,22,3,0,NULL,1,'2026-12-31 20:56:35.603948',NULL,NULL,NULL,NULL),
(47,12,19440292398,0,'sent-reserve',0,'sent',NULL,'reserve',4,30,23,7,0,30,23,3,4,NULL,9,'2026-12-31 20:56:35.610552',NULL,NULL,'whole order',NULL),
(48,13,9007199254740993,0,'sent-reserve',1,'sent',NULL,'reserve',3,25,22,3,0,25,22,0,3,NULL,2,'2026-12-31 20:56:35.610552',NULL,NULL,'whole order',NULL),
(49,12,19440292398,0,'sent-deduct',0,'sent',NULL,'deduct',4,30,23,3,4,26,23,3,0,NULL,10,'2026-12-31 20:56:35.617799','für 📦','D-7','whole order',NULL),
(50,13,9007199254740993,0,'sent-deduct',1,'sent',NULL,'deduct',3,25,22,0,3,22,22,0,0,NULL,3,'2026-12-31 20:56:35.617799','für 📦','D-7','whole order',NULL),
(51,10,20,1,'kept',0,'44',315360000,'lock',1,40,35,5,0,40,34,6,0,1798750595622087,3,'2026-12-31 20:56:35.624492',NULL,NULL,'keep 10',NULL),
(52,10,20,1,'broken',0,NULL,NULL,'reset',38,40,34,6,0,38,32,6,0,1798750595622087,4,'2026-12-31 20:56:35.628481','für 📦','D-7','remove',NULL),
(53,9,20,0,'moved',1,NULL,NULL,'add',4,4,4,0,0,8,8,0,0,NULL,1,'2026-12-31 20:56:35.633914',NULL,'T-1',NULL,NULL),
(54,10,20,1,'moved',0,NULL,NULL,'reset',34,38,32,6,0,34,28,6,0,NULL,5,'2026-12-31 20:56:35.633914','moved',NULL,'remove',NULL),
(55,11,21,0,'moved',2,NULL,NULL,'reset',14,15,15,0,0,14,14,0,0,NULL,1,'2026-12-31 20:56:35.633914',NULL,NULL,NULL,NULL),
(56,13,9007199254740993,0,'moved',3,'moved',315360000,'lock',1,22,22,0,0,22,21,1,0,NULL,4,'2026-12-31 20:56:35.633914',NULL,NULL,'keep 2',NULL),
(57,10,20,1,'parts-lock',0,'parts',315360000,'lock',5,34,28,6,0,34,23,11,0,NULL,6,'2026-12-31 20:56:35.640753',NULL,NULL,'keep 1, 817134ccefb8fa4a9afd47ef28c80538',NULL),
(58,10,20,1,'parts-lock',1,'parts',315360000,'lock',5,34,23,11,0,34,18,16,0,NULL,7,'2026-12-31 20:56:35.640753',NULL,NULL,'keep 0, first of 1,0, 817134ccefb8fa4a9afd47ef28c80538',NULL),
(59,10,20,1,'parts-unlock',0,'parts',NULL,'unlock',1,34,18,16,0,34,19,15,0,1798750595622087,8,'2026-12-31 20:56:35.646930',NULL,NULL,'af30ef1041bcec38e9bedf0ee1ba1432',NULL),
(60,10,20,1,'parts-unlock',1,'parts',NULL,'unlock',1,34,19,15,0,34,20,14,0,1798750595622087,9,'2026-12-31 20:56:35.646930',NULL,NULL,'af30ef1041bcec38e9bedf0ee1ba1432',NULL),
(61,10,20,1,'parts-reserve',0,'parts',NULL,'reserve',4,34,20,14,0,34,20,10,4,1798750595622087,10,'2026-12-31 20:56:35.653427',NULL,NULL,'0cbf6d08b6ab6a9f31b22a0e0b1456d6',NULL),
(62,10,20,1,'parts-reserve',1,'parts',NULL,'reserve',4,34,20,10,4,34,20,6,8,1798750595622087,11,'2026-12-31 20:56:35.653427',NULL,NULL,'0cbf6d08b6ab6a9f31b22a0e0b1456d6',NULL),
(63,10,20,1,'parts-release',0,'parts',NULL,'release',1,34,20,6,8,34,21,6,7,1798750595622087,12,'2026-12-31 20:56:35.658688',NULL,NULL,'ebb163192f48f08c0b7bf09a6b9d13d1',NULL),
(64,10,20,1,'parts-release',1,'parts',NULL,'release',1,34,21,6,7,34,22,6,6,1798750595622087,13,'2026-12-31 20:56:35.658688',NULL,NULL,'ebb163192f48f08c0b7bf09a6b9d13d1',NULL),
(65,10,20,1,'parts-deduct',0,'parts',NULL,'deduct',2,34,22,6,6,32,22,6,4,1798750595622087,14,'2026-12-31 20:56:35.665995',NULL,NULL,'dbfdcbed66f10d1114450796346f2a12',NULL),
(66,10,20,1,'parts-deduct',1,'parts',NULL,'deduct',2,32,22,6,4,30,22,6,2,1798750595622087,15,'2026-12-31 20:56:35.665995',NULL,NULL,'dbfdcbed66f10d1114450796346f2a12',NULL),
(67,10,20,1,'parts-return',0,'parts',NULL,'add',1,30,22,6,2,31,23,6,2,1798750595622087,16,'2026-12-31 20:56:35.671011','für 📦','D-7','3d70ad27a65efdc6167a263e6b4838d7',NULL),
(68,10,20,1,'parts-return',1,'parts',NULL,'add',1,31,23,6,2,32,24,6,2,1798750595622087,17,'2026-12-31 20:56:35.671011','für 📦','D-7','3d70ad27a65efdc6167a263e6b4838d7',NULL),
(69,12,19440292398,0,'changed-cart-1',0,'changed',315360000,'lock',2,26,23,3,0,26,21,5,0,NULL,11,'2026-12-31 20:56:35.676671',NULL,NULL,'281cd4cf818abb0a52b8e2fed8de2145',NULL),
(70,13,9007199254740993,0,'changed-cart-1',1,'changed',315360000,'lock',1,22,21,1,0,22,20,2,0,NULL,5,'2026-12-31 20:56:35.676671',NULL,NULL,'281cd4cf818abb0a52b8e2fed8de2145',NULL),
(71,12,19440292398,0,'changed-cart-2',0,'changed',NULL,'unlock',1,26,21,5,0,26,22,4,0,NULL,12,'2026-12-31 20:56:35.684473',NULL,NULL,'90e39288ec15af7d5f9e6209bdeaa9f4',NULL),
(72,13,9007199254740993,0,'changed-cart-2',1,'changed',NULL,'unlock',1,22,20,2,0,22,21,1,0,NULL,6,'2026-12-31 20:56:35.684473',NULL,NULL,'90e39288ec15af7d5f9e6209bdeaa9f4',NULL),
(73,12,19440292398,0,'ended-cart-1',0,'ended',315360000,'lock',1,26,22,4,0,26,21,5,0,1798750595570391,13,'2026-12-31 20:56:35.689413',NULL,NULL,'9ac7d6794f387371b725d03550f89696',NULL),
(74,12,19440292398,0,'ended-cancel',0,'ended',NULL,'unlock',1,26,21,5,0,26,22,4,0,1798750595570391,14,'2026-12-31 20:56:35.694564','für 📦','D-7','whole order, 46b4ab22eb18d21b632f2c9601f13da3',NULL),
(75,12,19440292398,0,'ended-again',0,'ended',NULL,'unlock',0,26,22,4,0,26,22,4,0,1798750595570391,15,'2026-12-31 20:56:35.699381',NULL,NULL,'whole order, 45e6f125a1e6989328c219133b4e93de',NULL),
(76,15,30,0,'0663f4424bec2ab6fdd39ce88e57023a',0,NULL,NULL,'reset',3,0,0,0,0,3,3,0,0,NULL,0,'2026-12-31 20:56:35.706003',NULL,NULL,NULL,NULL),
(77,5,9,0,'waiting-basket',0,'waiting-basket',NULL,'lock',4,30,30,0,0,30,26,4,0,NULL,1,'2026-12-31 20:56:35.834947',NULL,NULL,NULL,NULL),
(78,6,10,0,'waiting-basket',1,'waiting-basket',NULL,'lock',5,12,12,0,0,12,7,5,0,NULL,1,'2026-12-31 20:56:35.834947',NULL,NULL,NULL,NULL),
(79,6,10,0,'waiting-reserve',0,'waiting-basket',NULL,'reserve',5,12,7,5,0,12,7,0,5,NULL,2,'2026-12-31 20:56:35.839697',NULL,NULL,NULL,NULL),
(80,6,10,0,'waiting-deduct',0,'waiting-basket',NULL,'deduct',2,12,7,0,5,10,7,0,3,NULL,3,'2026-12-31 20:56:35.846283',NULL,NULL,NULL,NULL),
(81,6,10,0,'waiting-add',0,NULL,NULL,'add',7,10,7,0,3,17,14,0,3,NULL,4,'2026-12-31 20:56:35.852788',NULL,NULL,NULL,NULL);
/*!40000 ALTER TABLE `product_stock_logs` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `product_stocks`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `product_stocks` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `product_id` bigint(20) NOT NULL,
  `variant_id` bigint(20) NOT NULL,
  `warehouse_id` bigint(20) NOT NULL DEFAULT 0,
  `stock` bigint(20) NOT NULL,
  `available_stock` bigint(20) NOT NULL,
  `locked_stock` bigint(20) NOT NULL DEFAULT 0,
  `reserved_stock` bigint(20) NOT NULL DEFAULT 0,
  `version` bigint(20) NOT NULL DEFAULT 0,
  `fence` bigint(20) NOT NULL DEFAULT 0,
  `held_locked` bigint(20) NOT NULL DEFAULT 0,
  `held_reserved` bigint(20) NOT NULL DEFAULT 0,
  `pruned_version` bigint(20) NOT NULL DEFAULT 0,
  `resident_epoch` bigint(20) DEFAULT NULL,
  `resident_sequence` bigint(20) DEFAULT NULL,
  `created_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  `updated_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  PRIMARY KEY (`id`),
  UNIQUE KEY `product_stocks_key` (`variant_id`,`warehouse_id`),
  KEY `product_stocks_product` (`product_id`,`id`),
  KEY `product_stocks_warehouse` (`warehouse_id`,`id`),
  CONSTRAINT `product_stocks_sum` CHECK (`stock` = `available_stock` + `locked_stock` + `reserved_stock`),
  CONSTRAINT `product_stocks_available` CHECK (`available_stock` >= 0),
  CONSTRAINT `product_stocks_locked` CHECK (`locked_stock` >= 0),
  CONSTRAINT `product_stocks_reserved` CHECK (`reserved_stock` >= 0),
  CONSTRAINT `product_stocks_limit` CHECK (`stock` <= 9007199254740991),
  CONSTRAINT `product_stocks_counters` CHECK (`version` >= 0 and `fence` >= 0),
  CONSTRAINT `product_stocks_held` CHECK (`held_locked` between 0 and `locked_stock` and `held_reserved` between 0 and `reserved_stock`),
  CONSTRAINT `product_stocks_pruned` CHECK (`pruned_version` between 0 and `version`),
  CONSTRAINT `product_stocks_resident` CHECK (`resident_epoch` is null = (`resident_sequence` is null))
) ENGINE=InnoDB AUTO_INCREMENT=16 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stocks` WRITE;
/*!40000 ALTER TABLE `product_stocks` DISABLE KEYS */;
INSERT INTO `product_stocks` VALUES
(1,7,1,0,100,87,8,5,7,1798750593594642,8,5,2,NULL,NULL,'2026-12-31 20:56:32.511451','2026-12-31 20:56:35.502905'),
(2,7,1,5,16,16,0,0,4,1798750593619502,0,0,0,NULL,NULL,'2026-12-31 20:56:33.569748','2026-12-31 20:56:33.636359'),
(3,7,2,0,50,46,4,0,5,1798750595506607,2,0,0,NULL,NULL,'2026-12-31 20:56:33.575293','2026-12-31 20:56:35.512449'),
(4,8,3,0,4,4,0,0,2,1798750595515528,0,0,0,NULL,NULL,'2026-12-31 20:56:33.580140','2026-12-31 20:56:35.521582'),
(5,9,9,0,30,26,4,0,1,1,4,0,0,3419233806064255,0,'2026-12-31 20:56:33.584578','2026-12-31 20:56:35.834515'),
(6,9,10,0,17,14,0,3,4,1,0,3,0,4686614580244494,0,'2026-12-31 20:56:33.588355','2026-12-31 20:56:35.852583'),
(7,9007199254740991,9007199254740991,9007199254740991,9007199254740991,0,9007199254740991,0,1,1798750595524719,9007199254740991,0,0,NULL,NULL,'2026-12-31 20:56:33.591862','2026-12-31 20:56:35.527175'),
(8,11,11,0,9,9,0,0,0,1,0,0,0,981870686957248,0,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.862320'),
(9,20,20,0,8,8,0,0,1,0,0,0,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.633525'),
(10,20,20,1,32,24,6,2,17,1798750595622087,6,2,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.670841'),
(11,20,21,0,14,14,0,0,1,0,0,0,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.633525'),
(12,19440292398,19440292398,0,26,22,4,0,15,1798750595570391,4,0,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.699230'),
(13,9007199254740993,9007199254740993,0,22,21,1,0,6,0,1,0,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.684241'),
(14,9223372036854775807,9223372036854775807,9223372036854775807,8,6,0,2,2,1798750595557295,0,2,0,NULL,NULL,'2026-12-31 20:56:35.536526','2026-12-31 20:56:35.566570'),
(15,30,30,0,3,3,0,0,0,0,0,0,0,NULL,NULL,'2026-12-31 20:56:35.704854','2026-12-31 20:56:35.704854');
/*!40000 ALTER TABLE `product_stocks` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_customer_orders`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_customer_orders` (
  `order_id` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `position` bigint(20) NOT NULL,
  `customer` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `turn` bigint(20) DEFAULT NULL,
  `product_id` bigint(20) DEFAULT NULL,
  `most` bigint(20) DEFAULT NULL,
  PRIMARY KEY (`order_id`,`position`),
  UNIQUE KEY `stock_customer_orders_turn` (`customer`,`turn`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_customer_orders` WRITE;
/*!40000 ALTER TABLE `stock_customer_orders` DISABLE KEYS */;
INSERT INTO `stock_customer_orders` VALUES
('cart changed',0,'no customer',NULL,NULL,NULL),
('cart changed',1,'no customer',NULL,NULL,NULL),
('cart ended',0,'no customer',NULL,NULL,NULL),
('changed',0,'17',NULL,NULL,NULL),
('parts',0,'drop-7:c17',1,20,10);
/*!40000 ALTER TABLE `stock_customer_orders` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_facts`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_facts` (
  `name` varchar(32) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `number` bigint(20) NOT NULL,
  PRIMARY KEY (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_facts` WRITE;
/*!40000 ALTER TABLE `stock_facts` DISABLE KEYS */;
INSERT INTO `stock_facts` VALUES
('shared_cache',1798750595),
('shop',7615934584536763),
('trial',1972448383);
/*!40000 ALTER TABLE `stock_facts` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_feed`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_feed` (
  `name` varchar(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `numbers` varchar(30000) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT '0',
  `checked` varchar(30000) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT '0',
  `removed` bigint(20) NOT NULL DEFAULT 0,
  `revision` bigint(20) NOT NULL DEFAULT 0,
  PRIMARY KEY (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_feed` WRITE;
/*!40000 ALTER TABLE `stock_feed` DISABLE KEYS */;
INSERT INTO `stock_feed` VALUES
('head','19','0',0,4),
('pruned','3','3',3,1);
/*!40000 ALTER TABLE `stock_feed` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_former_skus`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_former_skus` (
  `sku` varchar(128) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  `variant_id` bigint(20) NOT NULL,
  PRIMARY KEY (`sku`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_former_skus` WRITE;
/*!40000 ALTER TABLE `stock_former_skus` DISABLE KEYS */;
INSERT INTO `stock_former_skus` VALUES
('BAG',30);
/*!40000 ALTER TABLE `stock_former_skus` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_holds`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_holds` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `order_id` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `stock_id` bigint(20) NOT NULL,
  `variant_id` bigint(20) NOT NULL,
  `warehouse_id` bigint(20) NOT NULL,
  `locked` bigint(20) NOT NULL,
  `reserved` bigint(20) NOT NULL,
  `state` varchar(16) CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL,
  `expires_at` datetime(6) DEFAULT NULL,
  `created_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  `updated_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  `lapsed` bigint(20) NOT NULL DEFAULT 0,
  `shipped` bigint(20) NOT NULL DEFAULT 0,
  `cancelled` bigint(20) NOT NULL DEFAULT 0,
  `refunded` bigint(20) NOT NULL DEFAULT 0,
  `expired` bigint(20) NOT NULL DEFAULT 0,
  `returned` bigint(20) NOT NULL DEFAULT 0,
  `lost` bigint(20) NOT NULL DEFAULT 0,
  `replaced` bigint(20) NOT NULL DEFAULT 0,
  `ordered` bigint(20) NOT NULL DEFAULT 0,
  `placed` bigint(20) NOT NULL DEFAULT 1,
  `counted_at` datetime(6) DEFAULT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `stock_holds_order` (`order_id`,`stock_id`),
  KEY `stock_holds_stock` (`stock_id`),
  KEY `stock_holds_expiry` (`expires_at`,`id`),
  KEY `stock_holds_open` (`stock_id`,`state`,`id`),
  KEY `stock_holds_live` (`order_id`,`lapsed`,`state`),
  CONSTRAINT `stock_holds_units` CHECK (`locked` >= 0 and `reserved` >= 0),
  CONSTRAINT `stock_holds_state` CHECK (`state` = 'open' = (`locked` + `reserved` > 0)),
  CONSTRAINT `stock_holds_unpaid` CHECK (`expires_at` is null or `locked` > 0)
) ENGINE=InnoDB AUTO_INCREMENT=30 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_holds` WRITE;
/*!40000 ALTER TABLE `stock_holds` DISABLE KEYS */;
INSERT INTO `stock_holds` VALUES
(2,'open',1,1,0,3,0,'open',NULL,'2026-12-31 20:56:33.597426','2026-12-31 20:56:33.597426',0,0,0,0,0,0,0,0,3,0,'2026-12-31 20:56:33.597426'),
(3,'long',1,1,0,4,0,'open','2036-12-28 20:56:33.602105','2026-12-31 20:56:33.602105','2026-12-31 20:56:33.602105',0,0,0,0,0,0,0,0,4,0,'2026-12-31 20:56:33.602105'),
(4,'paid',1,1,0,0,5,'open',NULL,'2026-12-31 20:56:33.607121','2026-12-31 20:56:33.616085',0,0,0,0,0,0,0,0,5,0,'2026-12-31 20:56:33.616085'),
(5,'shipped',2,1,5,0,0,'closed',NULL,'2026-12-31 20:56:33.622079','2026-12-31 20:56:33.636734',0,4,0,2,0,0,0,0,6,0,'2026-12-31 20:56:33.636734'),
(6,'expired',3,2,0,0,0,'expired',NULL,'2026-12-31 20:56:33.642342','2026-12-31 20:56:35.490273',1,0,0,0,7,0,7,0,7,0,'2026-12-31 20:56:35.490273'),
(7,'basket',1,1,0,1,0,'open',NULL,'2026-12-31 20:56:35.503459','2026-12-31 20:56:35.503459',0,0,0,0,0,0,0,0,1,0,'2026-12-31 20:56:35.503459'),
(8,'basket',3,2,0,2,0,'open',NULL,'2026-12-31 20:56:35.503459','2026-12-31 20:56:35.503459',0,0,0,0,0,0,0,0,2,0,'2026-12-31 20:56:35.503459'),
(10,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',7,9007199254740991,9007199254740991,9007199254740991,0,'open',NULL,'2026-12-31 20:56:35.527515','2026-12-31 20:56:35.527515',0,0,0,0,0,0,0,0,9007199254740991,0,'2026-12-31 20:56:35.527515'),
(11,'cart',10,20,1,5,0,'open','2036-12-28 20:56:35.552923','2026-12-31 20:56:35.545073','2026-12-31 20:56:35.552791',0,0,0,0,0,0,0,0,5,1,'2026-12-31 20:56:35.552791'),
(12,'cart',12,19440292398,0,3,0,'open','2036-12-28 20:56:35.552923','2026-12-31 20:56:35.545073','2026-12-31 20:56:35.552595',0,0,0,0,0,0,0,0,3,1,'2026-12-31 20:56:35.552595'),
(14,'sold',14,9223372036854775807,9223372036854775807,0,2,'open',NULL,'2026-12-31 20:56:35.559841','2026-12-31 20:56:35.566862',0,0,0,0,0,0,0,0,2,1,'2026-12-31 20:56:35.566862'),
(15,'cancelled',12,19440292398,0,0,0,'closed',NULL,'2026-12-31 20:56:35.572901','2026-12-31 20:56:35.579533',0,0,1,0,0,0,0,0,1,1,'2026-12-31 20:56:35.579533'),
(16,'refunded',12,19440292398,0,0,0,'closed',NULL,'2026-12-31 20:56:35.584871','2026-12-31 20:56:35.597433',0,0,0,2,0,0,0,0,2,1,'2026-12-31 20:56:35.597433'),
(17,'sent',12,19440292398,0,0,0,'closed',NULL,'2026-12-31 20:56:35.604074','2026-12-31 20:56:35.618107',0,4,0,0,0,0,0,0,4,1,'2026-12-31 20:56:35.618107'),
(18,'sent',13,9007199254740993,0,0,0,'closed',NULL,'2026-12-31 20:56:35.604074','2026-12-31 20:56:35.617956',0,3,0,0,0,0,0,0,3,1,'2026-12-31 20:56:35.617956'),
(20,'44',10,20,1,1,0,'open','2036-12-28 20:56:35.624591','2026-12-31 20:56:35.624591','2026-12-31 20:56:35.624591',0,0,0,0,0,0,0,0,1,0,'2026-12-31 20:56:35.624591'),
(21,'moved',13,9007199254740993,0,1,0,'open','2036-12-28 20:56:35.634125','2026-12-31 20:56:35.634125','2026-12-31 20:56:35.634125',0,0,0,0,0,0,0,0,1,0,'2026-12-31 20:56:35.634125'),
(22,'parts',10,20,1,0,2,'open',NULL,'2026-12-31 20:56:35.640863','2026-12-31 20:56:35.671175',0,4,2,2,0,2,0,0,10,1,'2026-12-31 20:56:35.671175'),
(23,'changed',12,19440292398,0,1,0,'open','2036-12-28 20:56:35.684737','2026-12-31 20:56:35.676812','2026-12-31 20:56:35.684737',0,0,1,0,0,0,0,0,2,1,'2026-12-31 20:56:35.684737'),
(24,'changed',13,9007199254740993,0,0,0,'closed',NULL,'2026-12-31 20:56:35.676812','2026-12-31 20:56:35.684592',0,0,1,0,0,0,0,0,1,1,'2026-12-31 20:56:35.684592'),
(26,'ended',12,19440292398,0,0,0,'closed',NULL,'2026-12-31 20:56:35.689521','2026-12-31 20:56:35.694663',0,0,1,0,0,0,0,0,1,1,'2026-12-31 20:56:35.694663'),
(27,'waiting-basket',5,9,0,4,0,'open',NULL,'2026-12-31 20:56:35.835225','2026-12-31 20:56:35.835225',0,0,0,0,0,0,0,0,4,1,'2026-12-31 20:56:35.835225'),
(28,'waiting-basket',6,10,0,0,3,'open',NULL,'2026-12-31 20:56:35.835225','2026-12-31 20:56:35.846437',0,2,0,0,0,0,0,0,5,1,'2026-12-31 20:56:35.846437');
/*!40000 ALTER TABLE `stock_holds` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_instances`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_instances` (
  `public_key` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `address` varchar(300) CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL,
  `certificate` varchar(64) CHARACTER SET ascii COLLATE ascii_general_ci DEFAULT NULL,
  `renewed_at` datetime(6) NOT NULL,
  PRIMARY KEY (`public_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_instances` WRITE;
/*!40000 ALTER TABLE `stock_instances` DISABLE KEYS */;
INSERT INTO `stock_instances` VALUES
('ec30ed41a90b7e2a92980910ce51d5e14a2d17e723cdcd2b0ee1203ac055da70','127.0.0.1:40905',NULL,'2026-12-31 20:56:33.610522');
/*!40000 ALTER TABLE `stock_instances` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_lock_nodes`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_lock_nodes` (
  `id` tinyint(4) NOT NULL,
  `nodes` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `max_ttl_ms` bigint(20) NOT NULL,
  `updated_at` datetime(6) NOT NULL DEFAULT utc_timestamp(6),
  PRIMARY KEY (`id`),
  CONSTRAINT `stock_lock_nodes_one` CHECK (`id` = 1)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_lock_nodes` WRITE;
/*!40000 ALTER TABLE `stock_lock_nodes` DISABLE KEYS */;
INSERT INTO `stock_lock_nodes` VALUES
(1,'3ee6d4a25a3c8563d877ace4d5fb3d243b2e76ce506510ea2a802e0c314a44cc',10000,'2026-12-31 20:56:32.453497');
/*!40000 ALTER TABLE `stock_lock_nodes` ENABLE KEYS */;
UNLOCK TABLES;
DROP TABLE IF EXISTS `stock_skus`;
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `stock_skus` (
  `sku` varchar(128) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  `variant_id` bigint(20) NOT NULL,
  PRIMARY KEY (`sku`),
  UNIQUE KEY `stock_skus_variant` (`variant_id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_skus` WRITE;
/*!40000 ALTER TABLE `stock_skus` DISABLE KEYS */;
INSERT INTO `stock_skus` VALUES
('KEY',11),
('CAP',20),
('cap',21),
('BAG-RED',30),
('MUG',19440292398),
('007',9007199254740993),
('=Größe \"M\", 📦;',9223372036854775807);
/*!40000 ALTER TABLE `stock_skus` ENABLE KEYS */;
UNLOCK TABLES;
/*!40103 SET TIME_ZONE=@OLD_TIME_ZONE */;

/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;
/*!40014 SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS */;
/*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS */;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
/*!40101 SET CHARACTER_SET_RESULTS=@OLD_CHARACTER_SET_RESULTS */;
/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;
/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;

