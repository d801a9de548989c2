CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL);
CREATE TABLE account (id text PRIMARY KEY, money integer NOT NULL, version integer NOT NULL DEFAULT 0);
CREATE TABLE card (id text PRIMARY KEY, blocked boolean NOT NULL);
CREATE TABLE voucher (id text PRIMARY KEY, blocked boolean NOT NULL);
CREATE TABLE seat (id text PRIMARY KEY, state text NOT NULL);
CREATE SEQUENCE revinfo_seq INCREMENT 50;
CREATE TABLE revinfo (rev integer PRIMARY KEY, revtstmp bigint);
CREATE TABLE account_aud (id text, rev integer, revtype smallint, money integer);
