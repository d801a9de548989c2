-- The ids of this database. A service inserts the first one. Coordinators name one of them in each call.
CREATE TABLE IF NOT EXISTS concordat_identity (
    id char(16) NOT NULL PRIMARY KEY,
    CONSTRAINT concordat_id_has_16_hex_digits CHECK (id REGEXP '^[0-9a-f]{16}$' AND id NOT REGEXP '^(0+|f+)$')
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;
