DROP TABLE IF EXISTS concordat_identity;
