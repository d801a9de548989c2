"""The machinery for MySQL and MariaDB."""
