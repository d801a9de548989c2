-- Quorum three-phase commit: the acceptor, and the proposer that ends a transaction without its coordinators.
--
--   state of the branch  promise(ballot)               accept(ballot, value)
--   prepared             granted above its promise     granted at or above its promise
--   committed, aborted   reports the outcome           reports the outcome
--   unknown              becomes aborted               becomes aborted for that value; otherwise not granted
--
--   concordat_propose() --requests--> concordat_tally() --requests--> concordat_tally() --> "outcome"
--
-- Both return {"outcome"}, or {"ballot", "requests"}, or {} if there is nothing to do before the next attempt.
-- A request is {"acceptor", "base_url", "path", "body"}. Without "base_url" it goes to any node of the group.
-- Its "database", if it has one, is the value of the header Concordat-Database.
-- Call both with autocommit: the own promise and acceptance must be durable before a request leaves.

-- The acceptor of quorum three-phase commit. Without a value a ballot asks for a promise, with one it is to be
-- accepted.
CREATE OR REPLACE FUNCTION concordat_ballot(
    branch concordat_branch, state text, round bigint, proposer integer, value text) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    granted boolean := state = 'prepared' AND CASE WHEN value IS NULL THEN (round, proposer) > (branch.promised_round, branch.promised_proposer)
                                                   ELSE (round, proposer) >= (branch.promised_round, branch.promised_proposer) END;
    answer  jsonb := jsonb_build_object('status', 200, 'granted', granted);
BEGIN
    IF branch.accepted_value IS NOT NULL THEN -- before this ballot: its proposer must take the highest of them
        answer := answer || jsonb_build_object('accepted_value', branch.accepted_value, 'accepted_ballot',
                                               jsonb_build_object('round', branch.accepted_round, 'proposer', branch.accepted_proposer));
    END IF;
    IF granted THEN
        UPDATE concordat_branch b SET (promised_round, promised_proposer) = (round, proposer),
            (accepted_round, accepted_proposer, accepted_value) = (CASE WHEN value IS NULL THEN branch.accepted_round ELSE round END,
                CASE WHEN value IS NULL THEN branch.accepted_proposer ELSE proposer END, coalesce(value, branch.accepted_value))
         WHERE (b.xid, b.branch) = (branch.xid, branch.branch) RETURNING b.* INTO branch;
    ELSIF state IN ('committed', 'aborted') THEN
        answer := answer || jsonb_build_object('outcome', state);
    ELSE
        answer := answer || jsonb_build_object('reason', CASE state WHEN 'prepared' THEN 'ballot' ELSE 'the branch is not prepared' END);
    END IF;
    RETURN answer || jsonb_build_object('promised', jsonb_build_object('round', branch.promised_round, 'proposer', branch.promised_proposer));
END $$;

-- A trigger checks what an acceptor accepts. PostgreSQL would parse a CHECK again for each statement on the table.
CREATE OR REPLACE FUNCTION concordat_branch_check() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.accepted_value NOT IN ('committed', 'aborted')
       OR num_nulls(NEW.accepted_round, NEW.accepted_proposer, NEW.accepted_value) NOT IN (0, 3) THEN
        RAISE check_violation USING MESSAGE = 'a ballot is accepted whole, for "committed" or "aborted"', TABLE = TG_TABLE_NAME;
    END IF;
    RETURN NEW;
END $$;

-- The requests of a ballot to all other acceptors. The group has the number 65535.
CREATE OR REPLACE FUNCTION concordat_ballot_requests(branch concordat_branch, ballot jsonb) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    context jsonb := branch.context::jsonb;
    step    text := CASE WHEN ballot ->> 'value' IS NOT NULL THEN '/ballots/accept' ELSE '/ballots/promise' END;
    body    text := jsonb_strip_nulls(jsonb_build_object('ballot', ballot -> 'number', 'value', ballot -> 'value',
                                                         'capability', context -> 'capability'));
    requests jsonb;
BEGIN
    SELECT coalesce(jsonb_agg(jsonb_build_object('acceptor', p.branch, 'base_url', rtrim(p.base_url, '/'), 'body', body,
                                                 'path', format('/v1/branches/%s/%s%s', $1.xid, p.branch, step))
                              || jsonb_strip_nulls(jsonb_build_object('database', p.database))), '[]')
      INTO requests
      FROM jsonb_to_recordset(coalesce(context -> 'participants', '[]')) AS p (branch integer, base_url text, database text)
     WHERE p.branch <> $1.branch;
    IF context -> 'coordinator_is_acceptor' = 'true' THEN
        requests := requests || jsonb_build_object('acceptor', 65535, 'body', body,
                                                   'path', '/v1/transactions/' || branch.xid || step);
    END IF;
    RETURN jsonb_build_object('ballot', ballot::text, 'requests', requests);
END $$;

-- Participants that start together would outbid each other. So each waits up to three seconds for its turn.
-- The order follows from FNV-1a of the xid, as in the C++ SDK. Safety does not depend on it.
CREATE OR REPLACE FUNCTION concordat_turn_ms(branch concordat_branch) RETURNS integer
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    hash  bigint := 2166136261;
    place bigint;
    peers bigint;
BEGIN
    FOR i IN 1..length(branch.xid) LOOP
        hash := ((hash # ascii(substr(branch.xid, i, 1))) * 16777619) & 4294967295;
    END LOOP;
    SELECT count(*) FILTER (WHERE p.branch < $1.branch), greatest(count(*), 1) INTO place, peers
      FROM jsonb_to_recordset(coalesce($1.context::jsonb -> 'participants', '[]')) AS p (branch integer);
    RETURN 1000 * least((place + peers - hash % peers) % peers, 3);
END $$;

-- Starts a ballot for a branch in doubt that no coordinator has answered. `overdue_ms` is the age of the branch less
-- the service's grace period. The own acceptor promises each number once, so two replicas never share a ballot.
CREATE OR REPLACE FUNCTION concordat_propose(
    the_xid text, the_branch integer, overdue_ms integer DEFAULT 3000) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    branch concordat_branch;
    state  text;
    own    jsonb;
BEGIN
    PERFORM concordat_promise_durably();
    SELECT * INTO branch FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) FOR UPDATE;
    state := (concordat_state(the_xid, the_branch)).state;
    IF (state = 'prepared' AND branch.context::jsonb ->> 'protocol' = '3pc'
        AND (branch.context::jsonb ->> 'quorum')::integer > 0 AND the_branch < 65535
        AND branch.promised_round < 4294967295 AND overdue_ms >= concordat_turn_ms(branch)) IS NOT TRUE THEN
        RETURN '{}';
    END IF;
    own := concordat_ballot(branch, state, branch.promised_round + 1, the_branch + 1, NULL);
    RETURN concordat_ballot_requests(branch, jsonb_build_object('number', own -> 'promised', 'own', own));
END $$;

-- Counts the answers to the requests of a ballot. `ballot` is the member of that name in the last result. `answers` is
-- [{"acceptor", "answer"}], with the body of each answer that had the status 200. Each acceptor counts once.
CREATE OR REPLACE FUNCTION concordat_tally(the_xid text, the_branch integer, ballot text, answers text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    number  jsonb := ballot::jsonb -> 'number';
    value   text := ballot::jsonb ->> 'value';
    heard   jsonb := answers::jsonb || jsonb_build_object('acceptor', the_branch, 'answer', ballot::jsonb -> 'own');
    branch  concordat_branch;
    outcome text;
    granted bigint;
    own     jsonb;
BEGIN
    PERFORM concordat_promise_durably();
    SELECT * INTO branch FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) FOR UPDATE;
    SELECT min(answer ->> 'outcome') FILTER (WHERE answer ->> 'outcome' IN ('committed', 'aborted')),
           count(DISTINCT acceptor) FILTER (WHERE answer -> 'granted' = 'true')
      INTO outcome, granted FROM jsonb_to_recordset(heard) AS h (acceptor integer, answer jsonb);
    IF outcome IS NOT NULL THEN
        RETURN jsonb_build_object('outcome', outcome);
    ELSIF (granted >= (branch.context::jsonb ->> 'quorum')::integer) IS NOT TRUE THEN
        RETURN '{}';
    ELSIF value IS NOT NULL THEN
        RETURN jsonb_build_object('outcome', value);
    ELSIF (branch.promised_round, branch.promised_proposer) <> ((number ->> 'round')::bigint, the_branch + 1)
          OR (branch.accepted_round, branch.accepted_proposer) = (branch.promised_round, branch.promised_proposer) THEN
        RETURN '{}'; -- the ballot is outbid, or has its value: one number never proposes two
    END IF;
    -- A quorum has promised. The proposal is the value of the highest ballot accepted among them, or else abort.
    SELECT answer ->> 'accepted_value' INTO value FROM jsonb_to_recordset(heard) AS h (answer jsonb)
     WHERE answer -> 'granted' = 'true' AND answer ->> 'accepted_value' IN ('committed', 'aborted')
     ORDER BY (answer #>> '{accepted_ballot,round}')::bigint DESC NULLS LAST,
              (answer #>> '{accepted_ballot,proposer}')::integer DESC NULLS LAST LIMIT 1;
    value := coalesce(value, 'aborted');
    own := concordat_ballot(branch, (concordat_state(the_xid, the_branch)).state, (number ->> 'round')::bigint,
                            (number ->> 'proposer')::integer, value);
    RETURN concordat_ballot_requests(branch, jsonb_build_object('number', number, 'value', value, 'own', own));
END $$;
