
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
(1,'product stocks','2026-12-26 06:47:49',1,0xD12B4F879DB2936C4FB2C7C49D10A9ECF902B521DE0921AE199A975DD2E0B884EA8DD385405EA3F26FC58C26668D18A0,22635018),
(2,'product stock logs','2026-12-26 06:47:49',1,0x6BE10018B5DE14B53879F1925EEED58A9F94C76F1D6F58ABF56FF01B08E7968F98A60D5ED645E60E64A1BD29CAEA351D,56255258),
(3,'stock holds','2026-12-26 06:47:49',1,0x183BB8EB370CE72B01ABC65AD66740A0A71001713BA249EBB3429695C13BA7E851736DE20F3619B0F53ED0154945DDC9,32162731),
(4,'stock lock nodes','2026-12-26 06:47:49',1,0x27E1E0D6AB45DC7DF0687042F426F352EBD250E24B67A7D35F417884376CC27C2DE6454E76DDCE7EE790E4F6EB6718B3,29522419),
(5,'stock holds lapsed','2026-12-26 06:47:49',1,0xFDBAECE1E3C2D66D104CF6E472C0610B609A1528F3D0E85148C1AAFB6ABB0B2544D5C02154CFDB0914D1F6C25DF480DD,39436697);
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
  PRIMARY KEY (`id`),
  UNIQUE KEY `product_stock_logs_version` (`stock_id`,`version`),
  UNIQUE KEY `product_stock_logs_request` (`request_id`,`position`),
  CONSTRAINT `product_stock_logs_quantity` CHECK (`quantity` >= 0),
  CONSTRAINT `product_stock_logs_before` CHECK (`before_stock` = `before_available` + `before_locked` + `before_reserved`),
  CONSTRAINT `product_stock_logs_after` CHECK (`after_stock` = `after_available` + `after_locked` + `after_reserved`)
) ENGINE=InnoDB AUTO_INCREMENT=20 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stock_logs` WRITE;
/*!40000 ALTER TABLE `product_stock_logs` DISABLE KEYS */;
INSERT INTO `product_stock_logs` VALUES
(3,1,1,0,'open-lock',0,'open',NULL,'lock',3,100,100,0,0,100,97,3,0,1798267670760183,3,'2026-12-26 06:47:50.769419'),
(4,1,1,0,'long-lock',0,'long',315360000,'lock',4,100,97,3,0,100,93,7,0,1798267670760183,4,'2026-12-26 06:47:50.793740'),
(5,1,1,0,'paid-lock',0,'paid',315360000,'lock',5,100,93,7,0,100,88,12,0,1798267670760183,5,'2026-12-26 06:47:50.805679'),
(6,1,1,0,'paid-reserve',0,'paid',NULL,'reserve',5,100,88,12,0,100,88,7,5,1798267670760183,6,'2026-12-26 06:47:50.820525'),
(7,2,1,5,'shipped-lock',0,'shipped',NULL,'lock',6,20,20,0,0,20,14,6,0,1798267670833702,1,'2026-12-26 06:47:50.839137'),
(8,2,1,5,'shipped-reserve',0,'shipped',NULL,'reserve',6,20,14,6,0,20,14,0,6,1798267670833702,2,'2026-12-26 06:47:50.862518'),
(9,2,1,5,'shipped-release',0,'shipped',NULL,'release',2,20,14,0,6,20,16,0,4,1798267670833702,3,'2026-12-26 06:47:50.874002'),
(10,2,1,5,'shipped-deduct',0,'shipped',NULL,'deduct',4,20,16,0,4,16,16,0,0,1798267670833702,4,'2026-12-26 06:47:50.892142'),
(11,3,2,0,'expired-lock',0,'expired',1,'lock',7,50,50,0,0,50,43,7,0,1798267670902244,1,'2026-12-26 06:47:50.906726'),
(12,3,2,0,'expire:6:1798267671907108:7',0,'expired',NULL,'unlock',7,50,43,7,0,50,50,0,0,1798267672532733,2,'2026-12-26 06:47:52.538740'),
(13,1,1,0,'basket-lock',0,'basket',NULL,'lock',1,100,88,7,5,100,87,8,5,1798267672561190,7,'2026-12-26 06:47:52.565384'),
(14,3,2,0,'basket-lock',1,'basket',NULL,'lock',2,50,50,0,0,50,48,2,0,1798267672561190,3,'2026-12-26 06:47:52.565384'),
(15,3,2,0,'no-order-lock',0,NULL,NULL,'lock',3,50,48,2,0,50,45,5,0,1798267672661237,4,'2026-12-26 06:47:52.665714'),
(16,3,2,0,'no-order-unlock',0,NULL,NULL,'unlock',1,50,45,5,0,50,46,4,0,1798267672661237,5,'2026-12-26 06:47:52.675374'),
(17,4,3,0,'goods',0,NULL,NULL,'add',9,0,0,0,0,9,9,0,0,1798267672686550,1,'2026-12-26 06:47:52.689674'),
(18,4,3,0,'counted',0,NULL,NULL,'reset',4,9,9,0,0,4,4,0,0,1798267672686550,2,'2026-12-26 06:47:52.703253'),
(19,7,9007199254740991,9007199254740991,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',0,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',NULL,'lock',9007199254740991,9007199254740991,9007199254740991,0,0,9007199254740991,0,9007199254740991,0,1798267672710367,1,'2026-12-26 06:47:52.715068');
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
  CONSTRAINT `product_stocks_sum` CHECK (`stock` = `available_stock` + `locked_stock` + `reserved_stock`),
  CONSTRAINT `product_stocks_available` CHECK (`available_stock` >= 0),
  CONSTRAINT `product_stocks_locked` CHECK (`locked_stock` >= 0),
  CONSTRAINT `product_stocks_reserved` CHECK (`reserved_stock` >= 0),
  CONSTRAINT `product_stocks_limit` CHECK (`stock` <= 9007199254740991),
  CONSTRAINT `product_stocks_counters` CHECK (`version` >= 0 and `fence` >= 0),
  CONSTRAINT `product_stocks_held` CHECK (`held_locked` between 0 and `locked_stock` and `held_reserved` between 0 and `reserved_stock`),
  CONSTRAINT `product_stocks_pruned` CHECK (`pruned_version` between 0 and `version`),
  CONSTRAINT `product_stocks_resident` CHECK (`resident_epoch` is null = (`resident_sequence` is null))
) ENGINE=InnoDB AUTO_INCREMENT=8 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `product_stocks` WRITE;
/*!40000 ALTER TABLE `product_stocks` DISABLE KEYS */;
INSERT INTO `product_stocks` VALUES
(1,7,1,0,100,87,8,5,7,1798267672561190,8,5,2,NULL,NULL,'2026-12-26 06:47:49.575649','2026-12-26 06:47:52.564751'),
(2,7,1,5,16,16,0,0,4,1798267670833702,0,0,0,NULL,NULL,'2026-12-26 06:47:50.699781','2026-12-26 06:47:50.891352'),
(3,7,2,0,50,46,4,0,5,1798267672661237,2,0,0,NULL,NULL,'2026-12-26 06:47:50.710205','2026-12-26 06:47:52.674670'),
(4,8,3,0,4,4,0,0,2,1798267672686550,0,0,0,NULL,NULL,'2026-12-26 06:47:50.724525','2026-12-26 06:47:52.702605'),
(5,9,9,0,30,30,0,0,0,1,0,0,0,5308614160078901,0,'2026-12-26 06:47:50.740684','2026-12-26 06:47:52.838949'),
(6,9,10,0,12,12,0,0,0,1,0,0,0,8580888135097832,0,'2026-12-26 06:47:50.746935','2026-12-26 06:47:52.860982'),
(7,9007199254740991,9007199254740991,9007199254740991,9007199254740991,0,9007199254740991,0,1,1798267672710367,9007199254740991,0,0,NULL,NULL,'2026-12-26 06:47:50.755133','2026-12-26 06:47:52.714383');
/*!40000 ALTER TABLE `product_stocks` ENABLE KEYS */;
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
  CONSTRAINT `stock_holds_units` CHECK (`locked` >= 0 and `reserved` >= 0),
  CONSTRAINT `stock_holds_state` CHECK (`state` = 'open' = (`locked` + `reserved` > 0)),
  CONSTRAINT `stock_holds_unpaid` CHECK (`expires_at` is null or `locked` > 0)
) ENGINE=InnoDB AUTO_INCREMENT=11 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
/*!40101 SET character_set_client = @saved_cs_client */;

LOCK TABLES `stock_holds` WRITE;
/*!40000 ALTER TABLE `stock_holds` DISABLE KEYS */;
INSERT INTO `stock_holds` VALUES
(1,'pruned',1,1,0,0,0,'closed',NULL,'2026-12-26 06:47:49.602292','2026-12-26 06:47:49.616579',0),
(2,'open',1,1,0,3,0,'open',NULL,'2026-12-26 06:47:50.773887','2026-12-26 06:47:50.773887',0),
(3,'long',1,1,0,4,0,'open','2036-12-23 06:47:50.794421','2026-12-26 06:47:50.794421','2026-12-26 06:47:50.794421',0),
(4,'paid',1,1,0,0,5,'open',NULL,'2026-12-26 06:47:50.806564','2026-12-26 06:47:50.821707',0),
(5,'shipped',2,1,5,0,0,'closed',NULL,'2026-12-26 06:47:50.839621','2026-12-26 06:47:50.892698',0),
(6,'expired',3,2,0,0,0,'expired',NULL,'2026-12-26 06:47:50.907108','2026-12-26 06:47:52.539095',1),
(7,'basket',1,1,0,1,0,'open',NULL,'2026-12-26 06:47:52.565889','2026-12-26 06:47:52.565889',0),
(8,'basket',3,2,0,2,0,'open',NULL,'2026-12-26 06:47:52.565889','2026-12-26 06:47:52.565889',0),
(10,'Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~Aa\'\"\\%_~',7,9007199254740991,9007199254740991,9007199254740991,0,'open',NULL,'2026-12-26 06:47:52.715469','2026-12-26 06:47:52.715469',0);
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
(1,'5a246289cc4aebef24ddb59c8bbb0653d2c52605b36d9718447d607798ea151d',10000,'2026-12-26 06:47:49.472760');
/*!40000 ALTER TABLE `stock_lock_nodes` ENABLE KEYS */;
UNLOCK TABLES;
/*!40103 SET TIME_ZONE=@OLD_TIME_ZONE */;

/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;
/*!40014 SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS */;
/*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS */;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
/*!40101 SET CHARACTER_SET_RESULTS=@OLD_CHARACTER_SET_RESULTS */;
/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;
/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;

