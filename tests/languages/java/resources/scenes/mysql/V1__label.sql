-- MySQL has no ADD COLUMN IF NOT EXISTS.
SET @migration = IF(
    EXISTS (SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'item' AND column_name = 'label'),
    'DO 0', 'ALTER TABLE item ADD COLUMN label text');
PREPARE migration FROM @migration;
EXECUTE migration;
