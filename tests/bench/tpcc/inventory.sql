-- The inventory service's part of TPC-C, with the same simplifications as orders.sql.
CREATE TABLE item AS SELECT i AS i_id, 100 + (random() * 9900)::int AS i_price FROM generate_series(1, 100000) i;
CREATE TABLE stock WITH (fillfactor = 90) AS
  SELECT w AS s_w_id, generate_series(1, 100000) AS s_i_id, 10 + (random() * 90)::int AS s_quantity,
         0 AS s_ytd, 0 AS s_order_cnt, 0 AS s_remote_cnt
    FROM generate_series(1, :warehouses) w;
ALTER TABLE item ADD PRIMARY KEY (i_id);
ALTER TABLE stock ADD PRIMARY KEY (s_w_id, s_i_id);
