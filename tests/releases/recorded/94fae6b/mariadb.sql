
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
(1,'product stocks','2026-12-26 18:13:58',1,0xD12B4F879DB2936C4FB2C7C49D10A9ECF902B521DE0921AE199A975DD2E0B884EA8DD385405EA3F26FC58C26668D18A0,48048372),
(2,'product stock logs','2026-12-26 18:13:58',1,0x6BE10018B5DE14B53879F1925EEED58A9F94C76F1D6F58ABF56FF01B08E7968F98A60D5ED645E60E64A1BD29CAEA351D,34931078),
(3,'stock holds','2026-12-26 18:13:58',1,0x183BB8EB370CE72B01ABC65AD66740A0A71001713BA249EBB3429695C13BA7E851736DE20F3619B0F53ED0154945DDC9,34849646),
(4,'stock lock nodes','2026-12-26 18:13:58',1,0x27E1E0D6AB45DC7DF0687042F426F352EBD250E24B67A7D35F417884376CC27C2DE6454E76DDCE7EE790E4F6EB6718B3,19512680),
(5,'stock holds lapsed','2026-12-26 18:13:58',1,0xFDBAECE1E3C2D66D104CF6E472C0610B609A1528F3D0E85148C1AAFB6ABB0B2544D5C02154CFDB0914D1F6C25DF480DD,48432871),
(6,'product stock logs notes','2026-12-26 18:13:58',1,0xD9C3CF0FF552ECE8C69AC894084287D28A3436772CC724A274D1B203B7C94F5EC1643FB9B7AAC1F3E3BF66D1E1EFA50A,58331973),
(7,'stock skus','2026-12-26 18:13:58',1,0x49F97C6C389E6A5DF32637C850D05F1D4732099CBC218BE951D834BDFEF4557AB34725EA5D2624496F6D1BED54047163,39879988),
(8,'product stocks warehouse','2026-12-26 18:13:58',1,0x72DB9E8B41617603ABA8ECC91436B96927B634EB7A81BD930083A33E8B97CC86538360D80CA7923ECEA14D3226A37C11,60810911),
(9,'stock holds open','2026-12-26 18:13:58',1,0x5A7463BD7418E1F04CA8656DF502309C00BC841AE1FE17018CD1279B96ADE096A6228BBA39EC1C8832AE4EB8C9D149FD,51922640),
(10,'stock feed','2026-12-26 18:13:58',1,0xB9CC2D9128B4448BB92030CFD38F4E5E9E3AB776A8CF3FCEB78A754E61CA1980544146D4D370499101DC27EDC6F4918B,47283951);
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
  PRIMARY KEY (`id`),
  UNIQUE KEY `product_stock_logs_version` (`stock_id`,`version`),
  UNIQUE KEY `product_stock_logs_request` (`request_id`,`position`),
  CONSTRAINT `product_stock_logs_quantity` CHECK (`quantity` >= 0),
  CONSTRAINT `product_stock_logs_before` CHECK (`before_stock` = `before_available` + `before_locked` + `before_reserved`),
  CONSTRAINT `product_stock_logs_after` CHECK (`after_stock` = `after_available` + `after_locked` + `after_reserved`)
) ENGINE=InnoDB AUTO_INCREMENT=62 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stock_logs` WRITE;
/*!40000 ALTER TABLE `product_stock_logs` DISABLE KEYS */;
INSERT INTO `product_stock_logs` VALUES
(4,2,1,5,'06638d67a03d63cdbd85a4b7a5e3d575',0,NULL,NULL,'reset',20,0,0,0,0,20,20,0,0,NULL,0,'2026-12-26 18:14:00.357344',NULL,NULL,NULL),
(5,3,2,0,'06638d67a09f26951164bb701fcfaad2',0,NULL,NULL,'reset',50,0,0,0,0,50,50,0,0,NULL,0,'2026-12-26 18:14:00.382390',NULL,NULL,NULL),
(6,4,3,0,'06638d67a0d2ca91123c4e86228fe63f',0,NULL,NULL,'reset',0,0,0,0,0,0,0,0,0,NULL,0,'2026-12-26 18:14:00.395640',NULL,NULL,NULL),
(7,5,9,0,'06638d67a1245df7574a13b18414dc71',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2026-12-26 18:14:00.416526',NULL,NULL,NULL),
(8,6,10,0,'06638d67a16f1c67e5a916b8d4dda2ce',0,NULL,NULL,'reset',12,0,0,0,0,12,12,0,0,NULL,0,'2026-12-26 18:14:00.435741',NULL,NULL,NULL),
(9,7,9007199254740991,9007199254740991,'06638d67a1bfde17ac08b575d91e6589',0,NULL,NULL,'reset',9007199254740991,0,0,0,0,9007199254740991,9007199254740991,0,0,NULL,0,'2026-12-26 18:14:00.457378',NULL,NULL,NULL),
(10,1,1,0,'open-lock',0,'open',NULL,'lock',3,100,100,0,0,100,97,3,0,1798308840479727,3,'2026-12-26 18:14:00.489300',NULL,NULL,NULL),
(11,1,1,0,'long-lock',0,'long',315360000,'lock',4,100,97,3,0,100,93,7,0,1798308840479727,4,'2026-12-26 18:14:00.517601',NULL,NULL,NULL),
(12,1,1,0,'paid-lock',0,'paid',315360000,'lock',5,100,93,7,0,100,88,12,0,1798308840479727,5,'2026-12-26 18:14:00.551275',NULL,NULL,NULL),
(13,1,1,0,'paid-reserve',0,'paid',NULL,'reserve',5,100,88,12,0,100,88,7,5,1798308840479727,6,'2026-12-26 18:14:00.583379',NULL,NULL,NULL),
(14,2,1,5,'shipped-lock',0,'shipped',NULL,'lock',6,20,20,0,0,20,14,6,0,1798308840595546,1,'2026-12-26 18:14:00.604220',NULL,NULL,NULL),
(15,2,1,5,'shipped-reserve',0,'shipped',NULL,'reserve',6,20,14,6,0,20,14,0,6,1798308840595546,2,'2026-12-26 18:14:00.631934',NULL,NULL,NULL),
(16,2,1,5,'shipped-release',0,'shipped',NULL,'release',2,20,14,0,6,20,16,0,4,1798308840595546,3,'2026-12-26 18:14:00.652590',NULL,NULL,NULL),
(17,2,1,5,'shipped-deduct',0,'shipped',NULL,'deduct',4,20,16,0,4,16,16,0,0,1798308840595546,4,'2026-12-26 18:14:00.676593',NULL,NULL,NULL),
(18,3,2,0,'expired-lock',0,'expired',1,'lock',7,50,50,0,0,50,43,7,0,1798308840692351,1,'2026-12-26 18:14:00.706376',NULL,NULL,NULL),
(19,3,2,0,'expire:6:1798308841707095:7',0,'expired',NULL,'unlock',7,50,43,7,0,50,50,0,0,NULL,2,'2026-12-26 18:14:01.914104',NULL,NULL,NULL),
(20,1,1,0,'basket-lock',0,'basket',NULL,'lock',1,100,88,7,5,100,87,8,5,NULL,7,'2026-12-26 18:14:01.963056',NULL,NULL,NULL),
(21,3,2,0,'basket-lock',1,'basket',NULL,'lock',2,50,50,0,0,50,48,2,0,NULL,3,'2026-12-26 18:14:01.963056',NULL,NULL,NULL),
(22,3,2,0,'no-order-lock',0,NULL,NULL,'lock',3,50,48,2,0,50,45,5,0,1798308842000345,4,'2026-12-26 18:14:02.007426',NULL,NULL,NULL),
(23,3,2,0,'no-order-unlock',0,NULL,NULL,'unlock',1,50,45,5,0,50,46,4,0,1798308842000345,5,'2026-12-26 18:14:02.038416',NULL,NULL,NULL),
(24,4,3,0,'goods',0,NULL,NULL,'add',9,0,0,0,0,9,9,0,0,1798308842095187,1,'2026-12-26 18:14:02.111775',NULL,NULL,NULL),
(25,4,3,0,'counted',0,NULL,NULL,'reset',4,9,9,0,0,4,4,0,0,1798308842095187,2,'2026-12-26 18:14:02.141317',NULL,NULL,NULL),
(26,7,9007199254740991,9007199254740991,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',0,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',NULL,'lock',9007199254740991,9007199254740991,9007199254740991,0,0,9007199254740991,0,9007199254740991,0,1798308842173291,1,'2026-12-26 18:14:02.188168',NULL,NULL,NULL),
(27,8,11,0,'06638d67bda98fcef5b30c29e2790977',0,NULL,NULL,'reset',9,0,0,0,0,9,9,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(28,9,20,0,'06638d67bda9a88e8f292a1658fadcb2',0,NULL,NULL,'reset',4,0,0,0,0,4,4,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(29,10,20,1,'06638d67bda9acbb6e563c9f894b902d',0,NULL,NULL,'reset',40,0,0,0,0,40,40,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(30,11,21,0,'06638d67bda9ae95eb2a871b0343c955',0,NULL,NULL,'reset',15,0,0,0,0,15,15,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(31,12,57717931128,0,'06638d67bda9b0f64f867ebb4aa37d1d',0,NULL,NULL,'reset',30,0,0,0,0,30,30,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(32,13,9007199254740993,0,'06638d67bda9cc99357aa819bfc539eb',0,NULL,NULL,'reset',25,0,0,0,0,25,25,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(33,14,9223372036854775807,9223372036854775807,'06638d67bda9ce65d81d27dd8a75a8c5',0,NULL,NULL,'reset',8,0,0,0,0,8,8,0,0,NULL,0,'2026-12-26 18:14:02.285824',NULL,NULL,NULL),
(34,10,20,1,'cart-lock',0,'cart',600,'lock',5,40,40,0,0,40,35,5,0,NULL,1,'2026-12-26 18:14:02.328492',NULL,NULL,'keep 1, first of 7,0,1'),
(35,12,57717931128,0,'cart-lock',1,'cart',600,'lock',3,30,30,0,0,30,27,3,0,NULL,1,'2026-12-26 18:14:02.328492',NULL,NULL,NULL),
(36,10,20,1,'cart-extend',0,'cart',315360000,'lock',0,40,35,5,0,40,35,5,0,NULL,2,'2026-12-26 18:14:02.379961','für 📦','D-7','whole order'),
(37,12,57717931128,0,'cart-extend',1,'cart',315360000,'lock',0,30,27,3,0,30,27,3,0,NULL,2,'2026-12-26 18:14:02.379961','für 📦','D-7','whole order'),
(38,14,9223372036854775807,9223372036854775807,'sold-lock',0,'sold',315360000,'lock',2,8,8,0,0,8,6,2,0,1798308842401798,1,'2026-12-26 18:14:02.408218','für 📦','D-7','keep 1'),
(39,14,9223372036854775807,9223372036854775807,'sold-reserve',0,'sold',NULL,'reserve',2,8,6,2,0,8,6,0,2,1798308842401798,2,'2026-12-26 18:14:02.443940','für 📦','D-7','whole order'),
(40,12,57717931128,0,'cancelled-lock',0,'cancelled',315360000,'lock',1,30,27,3,0,30,26,4,0,1798308842478826,3,'2026-12-26 18:14:02.491747',NULL,NULL,NULL),
(41,12,57717931128,0,'cancelled-unlock',0,'cancelled',NULL,'unlock',1,30,26,4,0,30,27,3,0,1798308842478826,4,'2026-12-26 18:14:02.529442','für 📦','D-7','whole order'),
(42,12,57717931128,0,'refunded-lock',0,'refunded',315360000,'lock',2,30,27,3,0,30,25,5,0,1798308842478826,5,'2026-12-26 18:14:02.560411',NULL,NULL,NULL),
(43,12,57717931128,0,'refunded-reserve',0,'refunded',NULL,'reserve',2,30,25,5,0,30,25,3,2,1798308842478826,6,'2026-12-26 18:14:02.598632',NULL,NULL,'whole order'),
(44,12,57717931128,0,'refunded-release',0,'refunded',NULL,'release',2,30,25,3,2,30,27,3,0,1798308842478826,7,'2026-12-26 18:14:02.630927','für 📦','D-7','whole order'),
(45,12,57717931128,0,'sent-lock',1,'sent',315360000,'lock',4,30,27,3,0,30,23,7,0,NULL,8,'2026-12-26 18:14:02.677875',NULL,NULL,NULL),
(46,13,9007199254740993,0,'sent-lock',0,'sent',315360000,'lock',3,25,25,0,0,25,22,3,0,NULL,1,'2026-12-26 18:14:02.677875',NULL,NULL,NULL),
(47,12,57717931128,0,'sent-reserve',0,'sent',NULL,'reserve',4,30,23,7,0,30,23,3,4,NULL,9,'2026-12-26 18:14:02.706238',NULL,NULL,'whole order'),
(48,13,9007199254740993,0,'sent-reserve',1,'sent',NULL,'reserve',3,25,22,3,0,25,22,0,3,NULL,2,'2026-12-26 18:14:02.706238',NULL,NULL,'whole order'),
(49,12,57717931128,0,'sent-deduct',0,'sent',NULL,'deduct',4,30,23,3,4,26,23,3,0,NULL,10,'2026-12-26 18:14:02.742516','für 📦','D-7','whole order'),
(50,13,9007199254740993,0,'sent-deduct',1,'sent',NULL,'deduct',3,25,22,0,3,22,22,0,0,NULL,3,'2026-12-26 18:14:02.742516','für 📦','D-7','whole order'),
(51,10,20,1,'kept',0,'44',315360000,'lock',1,40,35,5,0,40,34,6,0,1798308842767771,3,'2026-12-26 18:14:02.777480',NULL,NULL,'keep 10'),
(52,10,20,1,'broken',0,NULL,NULL,'reset',38,40,34,6,0,38,32,6,0,1798308842767771,4,'2026-12-26 18:14:02.790138','für 📦','D-7','remove'),
(53,9,20,0,'moved',1,NULL,NULL,'add',4,4,4,0,0,8,8,0,0,NULL,1,'2026-12-26 18:14:02.847051',NULL,'T-1',NULL),
(54,10,20,1,'moved',0,NULL,NULL,'reset',34,38,32,6,0,34,28,6,0,NULL,5,'2026-12-26 18:14:02.847051','moved',NULL,'remove'),
(55,11,21,0,'moved',2,NULL,NULL,'reset',14,15,15,0,0,14,14,0,0,NULL,1,'2026-12-26 18:14:02.847051',NULL,NULL,NULL),
(56,13,9007199254740993,0,'moved',3,'moved',315360000,'lock',1,22,22,0,0,22,21,1,0,NULL,4,'2026-12-26 18:14:02.847051',NULL,NULL,'keep 2'),
(57,5,9,0,'waiting-basket',0,'waiting-basket',NULL,'lock',4,30,30,0,0,30,26,4,0,NULL,1,'2026-12-26 18:14:03.324423',NULL,NULL,NULL),
(58,6,10,0,'waiting-basket',1,'waiting-basket',NULL,'lock',5,12,12,0,0,12,7,5,0,NULL,1,'2026-12-26 18:14:03.324423',NULL,NULL,NULL),
(59,6,10,0,'waiting-reserve',0,'waiting-basket',NULL,'reserve',5,12,7,5,0,12,7,0,5,NULL,2,'2026-12-26 18:14:03.344641',NULL,NULL,NULL),
(60,6,10,0,'waiting-deduct',0,'waiting-basket',NULL,'deduct',2,12,7,0,5,10,7,0,3,NULL,3,'2026-12-26 18:14:03.374957',NULL,NULL,NULL),
(61,6,10,0,'waiting-add',0,NULL,NULL,'add',7,10,7,0,3,17,14,0,3,NULL,4,'2026-12-26 18:14:03.401929',NULL,NULL,NULL);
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
) ENGINE=InnoDB AUTO_INCREMENT=15 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stocks` WRITE;
/*!40000 ALTER TABLE `product_stocks` DISABLE KEYS */;
INSERT INTO `product_stocks` VALUES
(1,7,1,0,100,87,8,5,7,1798308840479727,8,5,2,NULL,NULL,'2026-12-26 18:13:59.010860','2026-12-26 18:14:01.962497'),
(2,7,1,5,16,16,0,0,4,1798308840595546,0,0,0,NULL,NULL,'2026-12-26 18:14:00.355827','2026-12-26 18:14:00.672509'),
(3,7,2,0,50,46,4,0,5,1798308842000345,2,0,0,NULL,NULL,'2026-12-26 18:14:00.380666','2026-12-26 18:14:02.036996'),
(4,8,3,0,4,4,0,0,2,1798308842095187,0,0,0,NULL,NULL,'2026-12-26 18:14:00.394173','2026-12-26 18:14:02.140431'),
(5,9,9,0,30,26,4,0,1,1,4,0,0,3477164348094258,0,'2026-12-26 18:14:00.414270','2026-12-26 18:14:03.323853'),
(6,9,10,0,17,14,0,3,4,1,0,3,0,1326209944984966,0,'2026-12-26 18:14:00.433054','2026-12-26 18:14:03.401432'),
(7,9007199254740991,9007199254740991,9007199254740991,9007199254740991,0,9007199254740991,0,1,1798308842173291,9007199254740991,0,0,NULL,NULL,'2026-12-26 18:14:00.453851','2026-12-26 18:14:02.182933'),
(8,11,11,0,9,9,0,0,0,1,0,0,0,2029652098363838,0,'2026-12-26 18:14:02.279266','2026-12-26 18:14:03.444278'),
(9,20,20,0,8,8,0,0,1,0,0,0,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.842993'),
(10,20,20,1,34,28,6,0,5,1798308842767771,6,0,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.842993'),
(11,20,21,0,14,14,0,0,1,0,0,0,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.842993'),
(12,57717931128,57717931128,0,26,23,3,0,10,1798308842478826,3,0,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.741877'),
(13,9007199254740993,9007199254740993,0,22,21,1,0,4,0,1,0,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.842993'),
(14,9223372036854775807,9223372036854775807,9223372036854775807,8,6,0,2,2,1798308842401798,0,2,0,NULL,NULL,'2026-12-26 18:14:02.279266','2026-12-26 18:14:02.441169');
/*!40000 ALTER TABLE `product_stocks` ENABLE KEYS */;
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
  PRIMARY KEY (`id`),
  UNIQUE KEY `stock_holds_order` (`order_id`,`stock_id`),
  KEY `stock_holds_stock` (`stock_id`),
  KEY `stock_holds_expiry` (`expires_at`,`id`),
  KEY `stock_holds_open` (`stock_id`,`state`,`id`),
  CONSTRAINT `stock_holds_units` CHECK (`locked` >= 0 and `reserved` >= 0),
  CONSTRAINT `stock_holds_state` CHECK (`state` = 'open' = (`locked` + `reserved` > 0)),
  CONSTRAINT `stock_holds_unpaid` CHECK (`expires_at` is null or `locked` > 0)
) ENGINE=InnoDB AUTO_INCREMENT=25 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_holds` WRITE;
/*!40000 ALTER TABLE `stock_holds` DISABLE KEYS */;
INSERT INTO `stock_holds` VALUES
(2,'open',1,1,0,3,0,'open',NULL,'2026-12-26 18:14:00.490433','2026-12-26 18:14:00.490433',0),
(3,'long',1,1,0,4,0,'open','2036-12-23 18:14:00.519957','2026-12-26 18:14:00.519957','2026-12-26 18:14:00.519957',0),
(4,'paid',1,1,0,0,5,'open',NULL,'2026-12-26 18:14:00.554463','2026-12-26 18:14:00.584100',0),
(5,'shipped',2,1,5,0,0,'closed',NULL,'2026-12-26 18:14:00.604763','2026-12-26 18:14:00.677301',0),
(6,'expired',3,2,0,0,0,'expired',NULL,'2026-12-26 18:14:00.707095','2026-12-26 18:14:01.914953',1),
(7,'basket',1,1,0,1,0,'open',NULL,'2026-12-26 18:14:01.964104','2026-12-26 18:14:01.964104',0),
(8,'basket',3,2,0,2,0,'open',NULL,'2026-12-26 18:14:01.964104','2026-12-26 18:14:01.964104',0),
(10,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',7,9007199254740991,9007199254740991,9007199254740991,0,'open',NULL,'2026-12-26 18:14:02.190441','2026-12-26 18:14:02.190441',0),
(11,'cart',10,20,1,5,0,'open','2036-12-23 18:14:02.380884','2026-12-26 18:14:02.330896','2026-12-26 18:14:02.380884',0),
(12,'cart',12,57717931128,0,3,0,'open','2036-12-23 18:14:02.380884','2026-12-26 18:14:02.330896','2026-12-26 18:14:02.380884',0),
(14,'sold',14,9223372036854775807,9223372036854775807,0,2,'open',NULL,'2026-12-26 18:14:02.408675','2026-12-26 18:14:02.446340',0),
(15,'cancelled',12,57717931128,0,0,0,'closed',NULL,'2026-12-26 18:14:02.496730','2026-12-26 18:14:02.529890',0),
(16,'refunded',12,57717931128,0,0,0,'closed',NULL,'2026-12-26 18:14:02.564448','2026-12-26 18:14:02.638130',0),
(17,'sent',12,57717931128,0,0,0,'closed',NULL,'2026-12-26 18:14:02.678522','2026-12-26 18:14:02.745178',0),
(18,'sent',13,9007199254740993,0,0,0,'closed',NULL,'2026-12-26 18:14:02.678522','2026-12-26 18:14:02.745178',0),
(20,'44',10,20,1,1,0,'open','2036-12-23 18:14:02.778029','2026-12-26 18:14:02.778029','2026-12-26 18:14:02.778029',0),
(21,'moved',13,9007199254740993,0,1,0,'open','2036-12-23 18:14:02.848333','2026-12-26 18:14:02.848333','2026-12-26 18:14:02.848333',0),
(22,'waiting-basket',5,9,0,4,0,'open',NULL,'2026-12-26 18:14:03.325177','2026-12-26 18:14:03.325177',0),
(23,'waiting-basket',6,10,0,0,3,'open',NULL,'2026-12-26 18:14:03.325177','2026-12-26 18:14:03.376309',0);
/*!40000 ALTER TABLE `stock_holds` ENABLE KEYS */;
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
(1,'461bf36a6e59d100f5ac67ba9367254deadc2d4a8e805ff0143deb1e6cb14a55',10000,'2026-12-26 18:13:58.751293');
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
('MUG',57717931128),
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

