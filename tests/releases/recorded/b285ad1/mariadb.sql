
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
(1,'product stocks','2027-01-08 14:30:34',1,0xD12B4F879DB2936C4FB2C7C49D10A9ECF902B521DE0921AE199A975DD2E0B884EA8DD385405EA3F26FC58C26668D18A0,2274526),
(2,'product stock logs','2027-01-08 14:30:34',1,0x6BE10018B5DE14B53879F1925EEED58A9F94C76F1D6F58ABF56FF01B08E7968F98A60D5ED645E60E64A1BD29CAEA351D,2090572),
(3,'stock holds','2027-01-08 14:30:34',1,0x183BB8EB370CE72B01ABC65AD66740A0A71001713BA249EBB3429695C13BA7E851736DE20F3619B0F53ED0154945DDC9,2212570),
(4,'stock lock nodes','2027-01-08 14:30:34',1,0x27E1E0D6AB45DC7DF0687042F426F352EBD250E24B67A7D35F417884376CC27C2DE6454E76DDCE7EE790E4F6EB6718B3,1325867),
(5,'stock holds lapsed','2027-01-08 14:30:34',1,0xFDBAECE1E3C2D66D104CF6E472C0610B609A1528F3D0E85148C1AAFB6ABB0B2544D5C02154CFDB0914D1F6C25DF480DD,2431962),
(6,'product stock logs notes','2027-01-08 14:30:34',1,0xD9C3CF0FF552ECE8C69AC894084287D28A3436772CC724A274D1B203B7C94F5EC1643FB9B7AAC1F3E3BF66D1E1EFA50A,2215957),
(7,'stock skus','2027-01-08 14:30:34',1,0x49F97C6C389E6A5DF32637C850D05F1D4732099CBC218BE951D834BDFEF4557AB34725EA5D2624496F6D1BED54047163,1559946),
(8,'product stocks warehouse','2027-01-08 14:30:34',1,0x72DB9E8B41617603ABA8ECC91436B96927B634EB7A81BD930083A33E8B97CC86538360D80CA7923ECEA14D3226A37C11,2769946),
(9,'stock holds open','2027-01-08 14:30:34',1,0x5A7463BD7418E1F04CA8656DF502309C00BC841AE1FE17018CD1279B96ADE096A6228BBA39EC1C8832AE4EB8C9D149FD,2733548),
(10,'stock feed','2027-01-08 14:30:34',1,0xB9CC2D9128B4448BB92030CFD38F4E5E9E3AB776A8CF3FCEB78A754E61CA1980544146D4D370499101DC27EDC6F4918B,1635819),
(11,'stock instances','2027-01-08 14:30:34',1,0x8485325FFDC59FCEF16EEDF2758289971213D562A263A706AB5967D5EB16E6343A40E8D8CBD1470A672DF5772A54305E,1387122),
(12,'stock holds totals','2027-01-08 14:30:34',1,0x1700D4E1CC9137EF1DA0DFB213A49347B41104A93EB24399A62E02D5DC2566330317240E084F13D368BE39F102526D1D,2446759),
(13,'stock holds live','2027-01-08 14:30:34',1,0x67026F5D0F5D3C203DD1F37D5EBC3D5F8613CEA43B2A2A413EFA0500E4F211D8FDF685A0B3FDE1081BD622A5521D086E,2836681),
(14,'stock customer orders','2027-01-08 14:30:34',1,0xFB52EFCDFD7DAD68856D0F7D029473B484F75D6F6639B3B7778479656B5775495C73A3E6B15BC9812351932E3AF2D7A7,1802631),
(15,'product stock logs lost lines','2027-01-08 14:30:34',1,0x68CFA826F719F15B4174449B704F1280903FED053183728E4677B61FC4CE1A6064715D1A25AD7953505D4F5C8C458032,2230515),
(16,'stock former skus','2027-01-08 14:30:34',1,0x5ADFD236B5D1E66C0C26B2E675323497B5851D4599657032229301E0E9DF0DB8A0EA1999D551B6679A8A38B64DAE53E2,1440642),
(17,'stock facts','2027-01-08 14:30:34',1,0xD4117AEF6FD05EBE6CA168B63827D6682D863375D83D11F71AD007B10ECF6B5E0BAD8C02D3F88855101D9106B0BD4A93,1428830);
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
(4,2,1,5,'06648fcc92acad179d78cf73a25ba681',0,NULL,NULL,'reset',20,0,0,0,0,20,20,0,0,NULL,0,'2027-01-08 14:30:35.529490',NULL,NULL,NULL,NULL),
(5,3,2,0,'06648fcc92b95be8d12c4efc8db91c79',0,NULL,NULL,'reset',50,0,0,0,0,50,50,0,0,NULL,0,'2027-01-08 14:30:35.532713',NULL,NULL,NULL,NULL),
(6,4,3,0,'06648fcc92c5cd0180bdb5afa4b8bd05',0,NULL,NULL,'reset',0,0,0,0,0,0,0,0,0,NULL,0,'2027-01-08 14:30:35.535906',NULL,NULL,NULL,NULL),
(7,5,9,0,'06648fcc92d1902f832c9410bcbc6f73',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2027-01-08 14:30:35.538935',NULL,NULL,NULL,NULL),
(8,6,10,0,'06648fcc92dd5299ace1925ccc732ac9',0,NULL,NULL,'reset',12,0,0,0,0,12,12,0,0,NULL,0,'2027-01-08 14:30:35.541927',NULL,NULL,NULL,NULL),
(9,7,9007199254740991,9007199254740991,'06648fcc92e8490d1a034bb7768f0b32',0,NULL,NULL,'reset',9007199254740991,0,0,0,0,9007199254740991,9007199254740991,0,0,NULL,0,'2027-01-08 14:30:35.544737',NULL,NULL,NULL,NULL),
(10,1,1,0,'open-lock',0,'open',NULL,'lock',3,100,100,0,0,100,97,3,0,1799418635546613,3,'2027-01-08 14:30:35.548535',NULL,NULL,NULL,NULL),
(11,1,1,0,'long-lock',0,'long',315360000,'lock',4,100,97,3,0,100,93,7,0,1799418635546613,4,'2027-01-08 14:30:35.552360',NULL,NULL,NULL,NULL),
(12,1,1,0,'paid-lock',0,'paid',315360000,'lock',5,100,93,7,0,100,88,12,0,1799418635546613,5,'2027-01-08 14:30:35.555919',NULL,NULL,NULL,NULL),
(13,1,1,0,'paid-reserve',0,'paid',NULL,'reserve',5,100,88,12,0,100,88,7,5,1799418635546613,6,'2027-01-08 14:30:35.560210',NULL,NULL,NULL,NULL),
(14,2,1,5,'shipped-lock',0,'shipped',NULL,'lock',6,20,20,0,0,20,14,6,0,1799418635562636,1,'2027-01-08 14:30:35.564345',NULL,NULL,NULL,NULL),
(15,2,1,5,'shipped-reserve',0,'shipped',NULL,'reserve',6,20,14,6,0,20,14,0,6,1799418635562636,2,'2027-01-08 14:30:35.567794',NULL,NULL,NULL,NULL),
(16,2,1,5,'shipped-release',0,'shipped',NULL,'release',2,20,14,0,6,20,16,0,4,1799418635562636,3,'2027-01-08 14:30:35.571235',NULL,NULL,NULL,NULL),
(17,2,1,5,'shipped-deduct',0,'shipped',NULL,'deduct',4,20,16,0,4,16,16,0,0,1799418635562636,4,'2027-01-08 14:30:35.574288',NULL,NULL,NULL,NULL),
(18,3,2,0,'expired-lock',0,'expired',1,'lock',7,50,50,0,0,50,43,7,0,1799418635576467,1,'2027-01-08 14:30:35.578092',NULL,NULL,NULL,NULL),
(19,3,2,0,'expire:6:1799418636578208:7',0,'expired',NULL,'unlock',7,50,43,7,0,50,50,0,0,NULL,2,'2027-01-08 14:30:37.457507',NULL,NULL,NULL,NULL),
(20,1,1,0,'basket-lock',0,'basket',NULL,'lock',1,100,88,7,5,100,87,8,5,NULL,7,'2027-01-08 14:30:37.471063',NULL,NULL,NULL,NULL),
(21,3,2,0,'basket-lock',1,'basket',NULL,'lock',2,50,50,0,0,50,48,2,0,NULL,3,'2027-01-08 14:30:37.471063',NULL,NULL,NULL,NULL),
(22,3,2,0,'no-order-lock',0,NULL,NULL,'lock',3,50,48,2,0,50,45,5,0,1799418637474061,4,'2027-01-08 14:30:37.475735',NULL,NULL,NULL,NULL),
(23,3,2,0,'no-order-unlock',0,NULL,NULL,'unlock',1,50,45,5,0,50,46,4,0,1799418637474061,5,'2027-01-08 14:30:37.479294',NULL,NULL,NULL,NULL),
(24,4,3,0,'goods',0,NULL,NULL,'add',9,0,0,0,0,9,9,0,0,1799418637482102,1,'2027-01-08 14:30:37.483709',NULL,NULL,NULL,NULL),
(25,4,3,0,'counted',0,NULL,NULL,'reset',4,9,9,0,0,4,4,0,0,1799418637482102,2,'2027-01-08 14:30:37.487252',NULL,NULL,NULL,NULL),
(26,7,9007199254740991,9007199254740991,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',0,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',NULL,'lock',9007199254740991,9007199254740991,9007199254740991,0,0,9007199254740991,0,9007199254740991,0,1799418637490385,1,'2027-01-08 14:30:37.492627',NULL,NULL,NULL,NULL),
(27,8,11,0,'06648fccb0c7f1c29fd33d8e70d2a91e',0,NULL,NULL,'reset',9,0,0,0,0,9,9,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(28,9,20,0,'06648fccb0c7fb64ec81fc0eba419190',0,NULL,NULL,'reset',4,0,0,0,0,4,4,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(29,10,20,1,'06648fccb0c7fdb645a4cb56942ca396',0,NULL,NULL,'reset',40,0,0,0,0,40,40,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(30,11,21,0,'06648fccb0c7fe20f841c6201151cf20',0,NULL,NULL,'reset',15,0,0,0,0,15,15,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(31,12,49682527178,0,'06648fccb0c7ff884903cb825929e427',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(32,13,9007199254740993,0,'06648fccb0c800b687d7c95e0957aadd',0,NULL,NULL,'reset',25,0,0,0,0,25,25,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(33,14,9223372036854775807,9223372036854775807,'06648fccb0c801ffeeebd105d3c1d382',0,NULL,NULL,'reset',8,0,0,0,0,8,8,0,0,NULL,0,'2027-01-08 14:30:37.502609',NULL,NULL,NULL,NULL),
(34,10,20,1,'cart-lock',0,'cart',600,'lock',5,40,40,0,0,40,35,5,0,NULL,1,'2027-01-08 14:30:37.509076',NULL,NULL,'keep 1, first of 7,0,1',NULL),
(35,12,49682527178,0,'cart-lock',1,'cart',600,'lock',3,30,30,0,0,30,27,3,0,NULL,1,'2027-01-08 14:30:37.509076',NULL,NULL,NULL,NULL),
(36,10,20,1,'cart-extend',0,'cart',315360000,'lock',0,40,35,5,0,40,35,5,0,NULL,2,'2027-01-08 14:30:37.515532','für 📦','D-7','whole order',NULL),
(37,12,49682527178,0,'cart-extend',1,'cart',315360000,'lock',0,30,27,3,0,30,27,3,0,NULL,2,'2027-01-08 14:30:37.515532','für 📦','D-7','whole order',NULL),
(38,14,9223372036854775807,9223372036854775807,'sold-lock',0,'sold',315360000,'lock',2,8,8,0,0,8,6,2,0,1799418637519439,1,'2027-01-08 14:30:37.521476','für 📦','D-7','keep 1',NULL),
(39,14,9223372036854775807,9223372036854775807,'sold-reserve',0,'sold',NULL,'reserve',2,8,6,2,0,8,6,0,2,1799418637519439,2,'2027-01-08 14:30:37.526912','für 📦','D-7','whole order',NULL),
(40,12,49682527178,0,'cancelled-lock',0,'cancelled',315360000,'lock',1,30,27,3,0,30,26,4,0,1799418637529838,3,'2027-01-08 14:30:37.531761',NULL,NULL,NULL,NULL),
(41,12,49682527178,0,'cancelled-unlock',0,'cancelled',NULL,'unlock',1,30,26,4,0,30,27,3,0,1799418637529838,4,'2027-01-08 14:30:37.537211','für 📦','D-7','whole order',NULL),
(42,12,49682527178,0,'refunded-lock',0,'refunded',315360000,'lock',2,30,27,3,0,30,25,5,0,1799418637529838,5,'2027-01-08 14:30:37.541835',NULL,NULL,NULL,NULL),
(43,12,49682527178,0,'refunded-reserve',0,'refunded',NULL,'reserve',2,30,25,5,0,30,25,3,2,1799418637529838,6,'2027-01-08 14:30:37.547373',NULL,NULL,'whole order',NULL),
(44,12,49682527178,0,'refunded-release',0,'refunded',NULL,'release',2,30,25,3,2,30,27,3,0,1799418637529838,7,'2027-01-08 14:30:37.552192','für 📦','D-7','whole order',NULL),
(45,12,49682527178,0,'sent-lock',1,'sent',315360000,'lock',4,30,27,3,0,30,23,7,0,NULL,8,'2027-01-08 14:30:37.557416',NULL,NULL,NULL,NULL),
(46,13,9007199254740993,0,'sent-lock',0,'sent',315360000,'lock',3,25,25,0,0,25,22,3,0,NULL,1,'2027-01-08 14:30:37.557416',NULL,NULL,NULL,NULL),
(47,12,49682527178,0,'sent-reserve',0,'sent',NULL,'reserve',4,30,23,7,0,30,23,3,4,NULL,9,'2027-01-08 14:30:37.562736',NULL,NULL,'whole order',NULL),
(48,13,9007199254740993,0,'sent-reserve',1,'sent',NULL,'reserve',3,25,22,3,0,25,22,0,3,NULL,2,'2027-01-08 14:30:37.562736',NULL,NULL,'whole order',NULL),
(49,12,49682527178,0,'sent-deduct',0,'sent',NULL,'deduct',4,30,23,3,4,26,23,3,0,NULL,10,'2027-01-08 14:30:37.567950','für 📦','D-7','whole order',NULL),
(50,13,9007199254740993,0,'sent-deduct',1,'sent',NULL,'deduct',3,25,22,0,3,22,22,0,0,NULL,3,'2027-01-08 14:30:37.567950','für 📦','D-7','whole order',NULL),
(51,10,20,1,'kept',0,'44',315360000,'lock',1,40,35,5,0,40,34,6,0,1799418637571528,3,'2027-01-08 14:30:37.573435',NULL,NULL,'keep 10',NULL),
(52,10,20,1,'broken',0,NULL,NULL,'reset',38,40,34,6,0,38,32,6,0,1799418637571528,4,'2027-01-08 14:30:37.576809','für 📦','D-7','remove',NULL),
(53,9,20,0,'moved',1,NULL,NULL,'add',4,4,4,0,0,8,8,0,0,NULL,1,'2027-01-08 14:30:37.581242',NULL,'T-1',NULL,NULL),
(54,10,20,1,'moved',0,NULL,NULL,'reset',34,38,32,6,0,34,28,6,0,NULL,5,'2027-01-08 14:30:37.581242','moved',NULL,'remove',NULL),
(55,11,21,0,'moved',2,NULL,NULL,'reset',14,15,15,0,0,14,14,0,0,NULL,1,'2027-01-08 14:30:37.581242',NULL,NULL,NULL,NULL),
(56,13,9007199254740993,0,'moved',3,'moved',315360000,'lock',1,22,22,0,0,22,21,1,0,NULL,4,'2027-01-08 14:30:37.581242',NULL,NULL,'keep 2',NULL),
(57,10,20,1,'parts-lock',0,'parts',315360000,'lock',5,34,28,6,0,34,23,11,0,NULL,6,'2027-01-08 14:30:37.586669',NULL,NULL,'keep 1, 817134ccefb8fa4a9afd47ef28c80538',NULL),
(58,10,20,1,'parts-lock',1,'parts',315360000,'lock',5,34,23,11,0,34,18,16,0,NULL,7,'2027-01-08 14:30:37.586669',NULL,NULL,'keep 0, first of 1,0, 817134ccefb8fa4a9afd47ef28c80538',NULL),
(59,10,20,1,'parts-unlock',0,'parts',NULL,'unlock',1,34,18,16,0,34,19,15,0,1799418637571528,8,'2027-01-08 14:30:37.592213',NULL,NULL,'af30ef1041bcec38e9bedf0ee1ba1432',NULL),
(60,10,20,1,'parts-unlock',1,'parts',NULL,'unlock',1,34,19,15,0,34,20,14,0,1799418637571528,9,'2027-01-08 14:30:37.592213',NULL,NULL,'af30ef1041bcec38e9bedf0ee1ba1432',NULL),
(61,10,20,1,'parts-reserve',0,'parts',NULL,'reserve',4,34,20,14,0,34,20,10,4,1799418637571528,10,'2027-01-08 14:30:37.597431',NULL,NULL,'0cbf6d08b6ab6a9f31b22a0e0b1456d6',NULL),
(62,10,20,1,'parts-reserve',1,'parts',NULL,'reserve',4,34,20,10,4,34,20,6,8,1799418637571528,11,'2027-01-08 14:30:37.597431',NULL,NULL,'0cbf6d08b6ab6a9f31b22a0e0b1456d6',NULL),
(63,10,20,1,'parts-release',0,'parts',NULL,'release',1,34,20,6,8,34,21,6,7,1799418637571528,12,'2027-01-08 14:30:37.602264',NULL,NULL,'ebb163192f48f08c0b7bf09a6b9d13d1',NULL),
(64,10,20,1,'parts-release',1,'parts',NULL,'release',1,34,21,6,7,34,22,6,6,1799418637571528,13,'2027-01-08 14:30:37.602264',NULL,NULL,'ebb163192f48f08c0b7bf09a6b9d13d1',NULL),
(65,10,20,1,'parts-deduct',0,'parts',NULL,'deduct',2,34,22,6,6,32,22,6,4,1799418637571528,14,'2027-01-08 14:30:37.607101',NULL,NULL,'dbfdcbed66f10d1114450796346f2a12',NULL),
(66,10,20,1,'parts-deduct',1,'parts',NULL,'deduct',2,32,22,6,4,30,22,6,2,1799418637571528,15,'2027-01-08 14:30:37.607101',NULL,NULL,'dbfdcbed66f10d1114450796346f2a12',NULL),
(67,10,20,1,'parts-return',0,'parts',NULL,'add',1,30,22,6,2,31,23,6,2,1799418637571528,16,'2027-01-08 14:30:37.612030','für 📦','D-7','3d70ad27a65efdc6167a263e6b4838d7',NULL),
(68,10,20,1,'parts-return',1,'parts',NULL,'add',1,31,23,6,2,32,24,6,2,1799418637571528,17,'2027-01-08 14:30:37.612030','für 📦','D-7','3d70ad27a65efdc6167a263e6b4838d7',NULL),
(69,12,49682527178,0,'changed-cart-1',0,'changed',315360000,'lock',2,26,23,3,0,26,21,5,0,NULL,11,'2027-01-08 14:30:37.617680',NULL,NULL,'941253d90da10e70ab7397766d61a9c9',NULL),
(70,13,9007199254740993,0,'changed-cart-1',1,'changed',315360000,'lock',1,22,21,1,0,22,20,2,0,NULL,5,'2027-01-08 14:30:37.617680',NULL,NULL,'941253d90da10e70ab7397766d61a9c9',NULL),
(71,12,49682527178,0,'changed-cart-2',0,'changed',NULL,'unlock',1,26,21,5,0,26,22,4,0,NULL,12,'2027-01-08 14:30:37.625413',NULL,NULL,'ac858da3d670cd69e080bbec91c7a239',NULL),
(72,13,9007199254740993,0,'changed-cart-2',1,'changed',NULL,'unlock',1,22,20,2,0,22,21,1,0,NULL,6,'2027-01-08 14:30:37.625413',NULL,NULL,'ac858da3d670cd69e080bbec91c7a239',NULL),
(73,12,49682527178,0,'ended-cart-1',0,'ended',315360000,'lock',1,26,22,4,0,26,21,5,0,1799418637529838,13,'2027-01-08 14:30:37.630995',NULL,NULL,'f75ad9d5745e3f996c2cfcd3de355460',NULL),
(74,12,49682527178,0,'ended-cancel',0,'ended',NULL,'unlock',1,26,21,5,0,26,22,4,0,1799418637529838,14,'2027-01-08 14:30:37.636286','für 📦','D-7','whole order, 46b4ab22eb18d21b632f2c9601f13da3',NULL),
(75,12,49682527178,0,'ended-again',0,'ended',NULL,'unlock',0,26,22,4,0,26,22,4,0,1799418637529838,15,'2027-01-08 14:30:37.641682',NULL,NULL,'whole order, 45e6f125a1e6989328c219133b4e93de',NULL),
(76,15,30,0,'06648fccb3022122a4c1d622581bb94e',0,NULL,NULL,'reset',3,0,0,0,0,3,3,0,0,NULL,0,'2027-01-08 14:30:37.648525',NULL,NULL,NULL,NULL),
(77,5,9,0,'waiting-basket',0,'waiting-basket',NULL,'lock',4,30,30,0,0,30,26,4,0,NULL,1,'2027-01-08 14:30:37.754786',NULL,NULL,NULL,NULL),
(78,6,10,0,'waiting-basket',1,'waiting-basket',NULL,'lock',5,12,12,0,0,12,7,5,0,NULL,1,'2027-01-08 14:30:37.754786',NULL,NULL,NULL,NULL),
(79,6,10,0,'waiting-reserve',0,'waiting-basket',NULL,'reserve',5,12,7,5,0,12,7,0,5,NULL,2,'2027-01-08 14:30:37.759070',NULL,NULL,NULL,NULL),
(80,6,10,0,'waiting-deduct',0,'waiting-basket',NULL,'deduct',2,12,7,0,5,10,7,0,3,NULL,3,'2027-01-08 14:30:37.764204',NULL,NULL,NULL,NULL),
(81,6,10,0,'waiting-add',0,NULL,NULL,'add',7,10,7,0,3,17,14,0,3,NULL,4,'2027-01-08 14:30:37.768476',NULL,NULL,NULL,NULL);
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
(1,7,1,0,100,87,8,5,7,1799418635546613,8,5,2,NULL,NULL,'2027-01-08 14:30:34.480089','2027-01-08 14:30:37.470753'),
(2,7,1,5,16,16,0,0,4,1799418635562636,0,0,0,NULL,NULL,'2027-01-08 14:30:35.528701','2027-01-08 14:30:35.574151'),
(3,7,2,0,50,46,4,0,5,1799418637474061,2,0,0,NULL,NULL,'2027-01-08 14:30:35.532044','2027-01-08 14:30:37.479104'),
(4,8,3,0,4,4,0,0,2,1799418637482102,0,0,0,NULL,NULL,'2027-01-08 14:30:35.535294','2027-01-08 14:30:37.487075'),
(5,9,9,0,30,26,4,0,1,1,4,0,0,5021787052456694,0,'2027-01-08 14:30:35.538294','2027-01-08 14:30:37.754489'),
(6,9,10,0,17,14,0,3,4,1,0,3,0,2842072159555016,0,'2027-01-08 14:30:35.541324','2027-01-08 14:30:37.768347'),
(7,9007199254740991,9007199254740991,9007199254740991,9007199254740991,0,9007199254740991,0,1,1799418637490385,9007199254740991,0,0,NULL,NULL,'2027-01-08 14:30:35.544104','2027-01-08 14:30:37.492485'),
(8,11,11,0,9,9,0,0,0,1,0,0,0,7960953658188922,0,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.776818'),
(9,20,20,0,8,8,0,0,1,0,0,0,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.580940'),
(10,20,20,1,32,24,6,2,17,1799418637571528,6,2,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.611858'),
(11,20,21,0,14,14,0,0,1,0,0,0,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.580940'),
(12,49682527178,49682527178,0,26,22,4,0,15,1799418637529838,4,0,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.641485'),
(13,9007199254740993,9007199254740993,0,22,21,1,0,6,0,1,0,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.625085'),
(14,9223372036854775807,9223372036854775807,9223372036854775807,8,6,0,2,2,1799418637519439,0,2,0,NULL,NULL,'2027-01-08 14:30:37.501070','2027-01-08 14:30:37.526738'),
(15,30,30,0,3,3,0,0,0,0,0,0,0,NULL,NULL,'2027-01-08 14:30:37.647470','2027-01-08 14:30:37.647470');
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
('lock_nodes',219318846803003),
('redis_token',7814790261031280),
('redis_token_place',377502286587),
('shared_cache',1799418637),
('shop',2016653333914440),
('trial',2267866546);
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
(2,'open',1,1,0,3,0,'open',NULL,'2027-01-08 14:30:35.548626','2027-01-08 14:30:35.548626',0,0,0,0,0,0,0,0,3,0,'2027-01-08 14:30:35.548626'),
(3,'long',1,1,0,4,0,'open','2037-01-05 14:30:35.552451','2027-01-08 14:30:35.552451','2027-01-08 14:30:35.552451',0,0,0,0,0,0,0,0,4,0,'2027-01-08 14:30:35.552451'),
(4,'paid',1,1,0,0,5,'open',NULL,'2027-01-08 14:30:35.556001','2027-01-08 14:30:35.560297',0,0,0,0,0,0,0,0,5,0,'2027-01-08 14:30:35.560297'),
(5,'shipped',2,1,5,0,0,'closed',NULL,'2027-01-08 14:30:35.564438','2027-01-08 14:30:35.574372',0,4,0,2,0,0,0,0,6,0,'2027-01-08 14:30:35.574372'),
(6,'expired',3,2,0,0,0,'expired',NULL,'2027-01-08 14:30:35.578208','2027-01-08 14:30:37.457608',1,0,0,0,7,0,7,0,7,0,'2027-01-08 14:30:37.457608'),
(7,'basket',1,1,0,1,0,'open',NULL,'2027-01-08 14:30:37.471215','2027-01-08 14:30:37.471215',0,0,0,0,0,0,0,0,1,0,'2027-01-08 14:30:37.471215'),
(8,'basket',3,2,0,2,0,'open',NULL,'2027-01-08 14:30:37.471215','2027-01-08 14:30:37.471215',0,0,0,0,0,0,0,0,2,0,'2027-01-08 14:30:37.471215'),
(10,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',7,9007199254740991,9007199254740991,9007199254740991,0,'open',NULL,'2027-01-08 14:30:37.492729','2027-01-08 14:30:37.492729',0,0,0,0,0,0,0,0,9007199254740991,0,'2027-01-08 14:30:37.492729'),
(11,'cart',10,20,1,5,0,'open','2037-01-05 14:30:37.515885','2027-01-08 14:30:37.509222','2027-01-08 14:30:37.515787',0,0,0,0,0,0,0,0,5,1,'2027-01-08 14:30:37.515787'),
(12,'cart',12,49682527178,0,3,0,'open','2037-01-05 14:30:37.515885','2027-01-08 14:30:37.509222','2027-01-08 14:30:37.515656',0,0,0,0,0,0,0,0,3,1,'2027-01-08 14:30:37.515656'),
(14,'sold',14,9223372036854775807,9223372036854775807,0,2,'open',NULL,'2027-01-08 14:30:37.521571','2027-01-08 14:30:37.527035',0,0,0,0,0,0,0,0,2,1,'2027-01-08 14:30:37.527035'),
(15,'cancelled',12,49682527178,0,0,0,'closed',NULL,'2027-01-08 14:30:37.531874','2027-01-08 14:30:37.537332',0,0,1,0,0,0,0,0,1,1,'2027-01-08 14:30:37.537332'),
(16,'refunded',12,49682527178,0,0,0,'closed',NULL,'2027-01-08 14:30:37.541936','2027-01-08 14:30:37.552297',0,0,0,2,0,0,0,0,2,1,'2027-01-08 14:30:37.552297'),
(17,'sent',12,49682527178,0,0,0,'closed',NULL,'2027-01-08 14:30:37.557545','2027-01-08 14:30:37.568257',0,4,0,0,0,0,0,0,4,1,'2027-01-08 14:30:37.568257'),
(18,'sent',13,9007199254740993,0,0,0,'closed',NULL,'2027-01-08 14:30:37.557545','2027-01-08 14:30:37.568086',0,3,0,0,0,0,0,0,3,1,'2027-01-08 14:30:37.568086'),
(20,'44',10,20,1,1,0,'open','2037-01-05 14:30:37.573539','2027-01-08 14:30:37.573539','2027-01-08 14:30:37.573539',0,0,0,0,0,0,0,0,1,0,'2027-01-08 14:30:37.573539'),
(21,'moved',13,9007199254740993,0,1,0,'open','2037-01-05 14:30:37.581389','2027-01-08 14:30:37.581389','2027-01-08 14:30:37.581389',0,0,0,0,0,0,0,0,1,0,'2027-01-08 14:30:37.581389'),
(22,'parts',10,20,1,0,2,'open',NULL,'2027-01-08 14:30:37.586777','2027-01-08 14:30:37.612217',0,4,2,2,0,2,0,0,10,1,'2027-01-08 14:30:37.612217'),
(23,'changed',12,49682527178,0,1,0,'open','2037-01-05 14:30:37.625802','2027-01-08 14:30:37.617841','2027-01-08 14:30:37.625802',0,0,1,0,0,0,0,0,2,1,'2027-01-08 14:30:37.625802'),
(24,'changed',13,9007199254740993,0,0,0,'closed',NULL,'2027-01-08 14:30:37.617841','2027-01-08 14:30:37.625586',0,0,1,0,0,0,0,0,1,1,'2027-01-08 14:30:37.625586'),
(26,'ended',12,49682527178,0,0,0,'closed',NULL,'2027-01-08 14:30:37.631083','2027-01-08 14:30:37.636429',0,0,1,0,0,0,0,0,1,1,'2027-01-08 14:30:37.636429'),
(27,'waiting-basket',5,9,0,4,0,'open',NULL,'2027-01-08 14:30:37.754944','2027-01-08 14:30:37.754944',0,0,0,0,0,0,0,0,4,1,'2027-01-08 14:30:37.754944'),
(28,'waiting-basket',6,10,0,0,3,'open',NULL,'2027-01-08 14:30:37.754944','2027-01-08 14:30:37.764295',0,2,0,0,0,0,0,0,5,1,'2027-01-08 14:30:37.764295');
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
('b4940cdf243fd29a3b293f1bcca8adbce498f740d2fb679485d5fb7868410485','127.0.0.1:38107',NULL,'2027-01-08 14:30:35.556905');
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
(1,'2d838e1835999c1f0038f0098f3087a0b0cfdb4184d02765683e3a4eac191f47',10000,'2027-01-08 14:30:34.441312');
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
('MUG',49682527178),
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

