-- Runs at each start of the server, so a volume that an earlier release has left gets the passwords of this one.
\getenv password POSTGRES_PASSWORD
ALTER ROLE postgres PASSWORD :'password';

\getenv orders ORDERS_PASSWORD
\getenv inventory INVENTORY_PASSWORD
\getenv shipping SHIPPING_PASSWORD
CREATE TEMPORARY TABLE login (name, password) AS
VALUES ('orders', :'orders'), ('inventory', :'inventory'), ('shipping', :'shipping');

SELECT format('CREATE ROLE %I LOGIN', name) FROM login WHERE name NOT IN (SELECT rolname FROM pg_roles) \gexec
SELECT format('ALTER ROLE %I PASSWORD %L', name, password) FROM login \gexec
SELECT format('CREATE DATABASE %I OWNER %I', name, name) FROM login WHERE name NOT IN (SELECT datname FROM pg_database) \gexec
