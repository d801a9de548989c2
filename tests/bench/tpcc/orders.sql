-- The order service's part of TPC-C (clauses 1.3 and 4.3), for :warehouses warehouses.
-- Keys have their full ranges, so conflicts are as likely as in the specification.
-- Addresses and most filler are left out, money is in cents, and there are no initial orders.
CREATE TABLE warehouse AS
  SELECT w AS w_id, round(random()::numeric / 5, 4) AS w_tax, 30000000::bigint AS w_ytd
    FROM generate_series(1, :warehouses) w;
CREATE TABLE district AS
  SELECT w_id AS d_w_id, d AS d_id, round(random()::numeric / 5, 4) AS d_tax, 3000000::bigint AS d_ytd, 1 AS d_next_o_id
    FROM warehouse, generate_series(1, 10) d;
CREATE TABLE customer WITH (fillfactor = 90) AS
  SELECT d_w_id AS c_w_id, d_id AS c_d_id, c AS c_id,
         -- The number from which clause 4.3.2.3 spells the last name.
         CASE WHEN c <= 1000 THEN c - 1 ELSE (floor(random() * 256)::int | floor(random() * 1000)::int) % 1000 END AS c_last,
         CASE WHEN random() < 0.1 THEN 'BC' ELSE 'GC' END AS c_credit, random() / 2 AS c_discount,
         -1000::bigint AS c_balance, 1000::bigint AS c_ytd_payment, 1 AS c_payment_cnt, '' AS c_data
    FROM district, generate_series(1, 3000) c ORDER BY 1, 2, 3;
ALTER TABLE warehouse ADD PRIMARY KEY (w_id);
ALTER TABLE district ADD PRIMARY KEY (d_w_id, d_id);
ALTER TABLE customer ADD PRIMARY KEY (c_w_id, c_d_id, c_id);
CREATE INDEX ON customer (c_w_id, c_d_id, c_last, c_id);

-- A branch cannot return a result. So clients find theirs by o_request and h_request, which TPC-C does not have.
CREATE TABLE orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamptz, o_ol_cnt int, o_all_local bool,
                     o_request text UNIQUE, o_total bigint, PRIMARY KEY (o_w_id, o_d_id, o_id));
CREATE TABLE new_order (no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id));
CREATE TABLE order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int,
                         ol_quantity int, ol_amount bigint, PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number));
CREATE TABLE history (h_c_w_id int, h_c_d_id int, h_c_id int, h_w_id int, h_d_id int, h_date timestamptz, h_amount bigint,
                      h_request text UNIQUE, h_balance bigint);
