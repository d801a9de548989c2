DROP TABLE IF EXISTS concordat_inbox_id;
DROP TABLE IF EXISTS concordat_inbox_offsets;
DROP TABLE IF EXISTS concordat_inbox_legacy;
DROP TABLE IF EXISTS concordat_inbox_cursor;
DROP TABLE IF EXISTS concordat_inbox_parked;
