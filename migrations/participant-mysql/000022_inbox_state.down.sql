DROP TABLE IF EXISTS concordat_inbox_state;
DROP TABLE IF EXISTS concordat_inbox_retry;
DROP TABLE IF EXISTS concordat_inbox_retention;
