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

-- The ballots of a locked branch. They count only while it is prepared or reserved.
CREATE PROCEDURE concordat_ballots(
    the_xid varbinary(64), the_branch int, known varchar(9) CHARSET utf8mb4, OUT p_round bigint, OUT p_proposer int,
    OUT a_round bigint, OUT a_proposer int, OUT a_value varchar(9) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    IF known = 'prepared' THEN
        SELECT promised_round, promised_proposer, accepted_round, accepted_proposer, accepted_value
          INTO p_round, p_proposer, a_round, a_proposer, a_value
          FROM concordat_branch WHERE xid = the_xid AND branch = the_branch;
    ELSE
        SELECT promised_round, promised_proposer, accepted_round, accepted_proposer, accepted_value
          INTO p_round, p_proposer, a_round, a_proposer, a_value
          FROM concordat_reservation WHERE xid = the_xid AND branch = the_branch;
    END IF;
END;

-- The acceptor of quorum three-phase commit. A ballot without a proposal asks for a promise.
-- The answer is concatenated, because the two servers' JSON_OBJECT() differ in what they quote.
CREATE PROCEDURE concordat_ballot(
    the_xid varbinary(64), the_branch int, known varchar(9) CHARSET utf8mb4, the_round bigint, proposer int,
    proposal varchar(9) CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE p_round, p_proposer, a_round, a_proposer bigint;
    DECLARE a_value varchar(9) CHARSET utf8mb4;
    DECLARE granted boolean;
    CALL concordat_ballots(the_xid, the_branch, known, p_round, p_proposer, a_round, a_proposer, a_value);
    SET granted = known IN ('prepared', 'reserved') AND IF(proposal IS NULL,
        (the_round, proposer) > (p_round, p_proposer), (the_round, proposer) >= (p_round, p_proposer));
    SET answer = CONCAT('{"status": 200, "granted": ', IF(granted, 'true', 'false'),
        ', "promised": {"round": ', IF(granted, the_round, p_round),
        ', "proposer": ', IF(granted, proposer, p_proposer), '}',
        COALESCE(CONCAT(', "accepted_value": "', a_value, '", "accepted_ballot": {"round": ', a_round,
                        ', "proposer": ', a_proposer, '}'), ''),
        (CASE WHEN granted THEN ''
              WHEN known IN ('committed', 'aborted') THEN CONCAT(', "outcome": "', known, '"')
              WHEN known IN ('prepared', 'reserved') THEN ', "reason": "ballot"'
              ELSE ', "reason": "the branch is not prepared"' END), '}');
    IF proposal IS NOT NULL THEN
        SET a_round = the_round, a_proposer = proposer, a_value = proposal;
    END IF;
    IF granted AND known = 'prepared' THEN
        UPDATE concordat_branch SET promised_round = the_round, promised_proposer = proposer, accepted_round = a_round,
            accepted_proposer = a_proposer, accepted_value = a_value WHERE xid = the_xid AND branch = the_branch;
    ELSEIF granted THEN
        UPDATE concordat_reservation SET promised_round = the_round, promised_proposer = proposer,
            accepted_round = a_round, accepted_proposer = a_proposer, accepted_value = a_value
         WHERE xid = the_xid AND branch = the_branch;
    END IF;
END;

-- Puts a ballot to the branch's own acceptor, and returns the requests to all others. The group has the number 65535.
CREATE PROCEDURE concordat_ballot_requests(
    the_xid varbinary(64), the_branch int, known varchar(9) CHARSET utf8mb4, its_context mediumtext CHARSET utf8mb4,
    the_round bigint, proposal varchar(9) CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE step text CHARSET utf8mb4 DEFAULT IF(proposal IS NULL, '/ballots/promise', '/ballots/accept');
    DECLARE name varchar(64) CHARSET utf8mb4 DEFAULT the_xid;
    DECLARE members text CHARSET utf8mb4 DEFAULT
        CONCAT('"ballot": {"round": ', the_round, ', "proposer": ', the_branch + 1, '}',
                                        COALESCE(CONCAT(', "value": "', proposal, '"'), ''));
    DECLARE own, body, peer, url, requests mediumtext CHARSET utf8mb4;
    DECLARE place, acceptor int DEFAULT 0;
    CALL concordat_ballot(the_xid, the_branch, known, the_round, the_branch + 1, proposal, own);
    SET body = JSON_EXTRACT(its_context, '$.capability');
    SET body = JSON_QUOTE(CONCAT('{', members, COALESCE(CONCAT(', "capability": ', body), ''), '}'));
    peers: LOOP
        SET peer = JSON_EXTRACT(its_context, CONCAT('$.participants[', place, ']')), place = place + 1;
        SET acceptor = JSON_VALUE(peer, '$.branch'), url = JSON_UNQUOTE(JSON_EXTRACT(peer, '$.base_url'));
        IF peer IS NULL THEN
            LEAVE peers;
        ELSEIF acceptor <> the_branch AND url IS NOT NULL THEN
            SET url = JSON_QUOTE(TRIM(TRAILING '/' FROM url));
            SET requests = CONCAT_WS(', ', requests, CONCAT('{"acceptor": ', acceptor, ', "base_url": ', url,
                COALESCE(CONCAT(', "database": ', JSON_EXTRACT(peer, '$.database')), ''),
                ', "path": "/v1/branches/', name, '/', acceptor, step, '", "body": ', body, '}'));
        END IF;
    END LOOP;
    IF JSON_CONTAINS(its_context, 'true', '$.coordinator_is_acceptor') THEN
        SET requests = CONCAT_WS(', ', requests,
            CONCAT('{"acceptor": 65535, "path": "/v1/transactions/', name, step, '", "body": ', body, '}'));
    END IF;
    SET own = JSON_QUOTE(CONCAT('{', members, ', "own": ', own, '}'));
    SET answer = CONCAT('{"ballot": ', own, ', "requests": [', COALESCE(requests, ''), ']}');
END;

-- Participants that start together would outbid each other. So each waits up to three seconds for its turn.
-- The order follows from FNV-1a of the xid, as in the C++ SDK. Safety does not depend on it.
CREATE PROCEDURE concordat_turn(
    the_xid varbinary(64), the_branch int, its_context mediumtext CHARSET utf8mb4, OUT turn_ms int)
SQL SECURITY INVOKER BEGIN
    DECLARE digest bigint DEFAULT 2166136261;
    DECLARE place, peers int;
    letters: LOOP
        SET digest = ((digest ^ ASCII(the_xid)) * 16777619) & 4294967295, the_xid = SUBSTRING(the_xid, 2);
        IF COALESCE(the_xid, '') = '' THEN
            LEAVE letters;
        END IF;
    END LOOP;
    SELECT COALESCE(SUM(p.branch < the_branch), 0), GREATEST(COUNT(*), 1) INTO place, peers
      FROM JSON_TABLE(its_context, '$.participants[*]' COLUMNS (branch int PATH '$.branch')) p;
    SET turn_ms = 1000 * LEAST(MOD(place + peers - MOD(digest, peers), peers), 3);
END;

-- Starts a ballot for a branch in doubt that no coordinator has answered. `overdue_ms` is the age of the branch less
-- the service's grace period. The own acceptor promises each number once, so two replicas never share a ballot.
CREATE PROCEDURE concordat_propose(
    the_xid varbinary(64), the_branch int, overdue_ms bigint, heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE p_round, turn_ms bigint;
    DECLARE unused text CHARSET utf8mb4;
    DECLARE known varchar(9) CHARSET utf8mb4;
    DECLARE detail, its_context, answer mediumtext CHARSET utf8mb4;
    DECLARE its_epoch bigint unsigned;
    DECLARE its_work varbinary(16);
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_check(heard);
    SET innodb_lock_wait_timeout = 1;
    CALL concordat_look(the_xid, the_branch, heard, known, detail, its_epoch, its_work, its_context, answer);
    IF known IN ('prepared', 'reserved') AND JSON_CONTAINS(its_context, '"3pc"', '$.protocol')
       AND JSON_VALUE(its_context, '$.quorum') > 0 AND the_branch < 65535 THEN
        CALL concordat_turn(the_xid, the_branch, its_context, turn_ms);
        CALL concordat_ballots(the_xid, the_branch, known, p_round, unused, unused, unused, unused);
        IF overdue_ms >= turn_ms AND p_round < 4294967295 THEN
            CALL concordat_ballot_requests(the_xid, the_branch, known, its_context, p_round + 1, NULL, answer);
        END IF;
    END IF;
    COMMIT;
    SET innodb_lock_wait_timeout = waits;
    SELECT COALESCE(answer, '{}') AS answer;
END;

-- Counts each acceptor once. `highest` is the value of the highest ballot that those who have granted had accepted.
CREATE PROCEDURE concordat_count(
    answers mediumtext CHARSET utf8mb4, OUT decided varchar(9) CHARSET utf8mb4, OUT grants int,
    OUT highest varchar(9) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    SELECT MIN(IF(a.outcome IN ('committed', 'aborted'), a.outcome, NULL)),
           COUNT(DISTINCT IF(JSON_CONTAINS(a.whole, 'true', '$.granted'), a.acceptor, NULL)),
           SUBSTRING(MAX(IF(JSON_CONTAINS(a.whole, 'true', '$.granted') AND a.accepted IN ('committed', 'aborted'),
               CONCAT(LPAD(COALESCE(a.its_round * 65536 + a.proposer, 0), 20, '0'), a.accepted), NULL)), 21)
      INTO decided, grants, highest
      FROM JSON_TABLE(answers, '$[*]' COLUMNS (
               acceptor int PATH '$.acceptor',
               whole json PATH '$.answer',
               outcome varchar(20) CHARSET utf8mb4 PATH '$.answer.outcome',
               accepted varchar(20) CHARSET utf8mb4 PATH '$.answer.accepted_value',
               its_round bigint PATH '$.answer.accepted_ballot.round',
               proposer int PATH '$.answer.accepted_ballot.proposer')) a;
END;

-- Counts the answers to the requests of a ballot. `ballot` is the member of that name in the last result. `answers` is
-- [{"acceptor", "answer"}], with the body of each answer that had the status 200.
CREATE PROCEDURE concordat_tally(
    the_xid varbinary(64), the_branch int, ballot mediumtext CHARSET utf8mb4, answers mediumtext CHARSET utf8mb4,
    heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE the_round bigint DEFAULT JSON_VALUE(ballot, '$.ballot.round');
    DECLARE proposal varchar(9) CHARSET utf8mb4 DEFAULT JSON_VALUE(ballot, '$.value');
    DECLARE grants, p_round, p_proposer, a_round, a_proposer bigint;
    DECLARE decided, highest, a_value varchar(9) CHARSET utf8mb4;
    DECLARE known varchar(9) CHARSET utf8mb4;
    DECLARE detail, its_context, answer mediumtext CHARSET utf8mb4;
    DECLARE its_epoch bigint unsigned;
    DECLARE its_work varbinary(16);
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_check(heard);
    SET innodb_lock_wait_timeout = 1;
    SET detail = CONCAT('[{"acceptor": ', the_branch, ', "answer": ', JSON_EXTRACT(ballot, '$.own'), '}]');
    CALL concordat_count(JSON_MERGE_PRESERVE(answers, detail), decided, grants, highest);
    CALL concordat_look(the_xid, the_branch, heard, known, detail, its_epoch, its_work, its_context, answer);
    IF decided IS NULL AND known IN ('prepared', 'reserved') AND grants >= JSON_VALUE(its_context, '$.quorum') THEN
        SET decided = proposal;
        CALL concordat_ballots(the_xid, the_branch, known, p_round, p_proposer, a_round, a_proposer, a_value);
        -- One number never proposes two values.
        IF proposal IS NULL AND (p_round, p_proposer) = (the_round, the_branch + 1)
           AND NOT (a_round <=> p_round AND a_proposer <=> p_proposer) THEN
            CALL concordat_ballot_requests(the_xid, the_branch, known, its_context, the_round,
                                             COALESCE(highest, 'aborted'), answer);
        END IF;
    END IF;
    COMMIT;
    SET innodb_lock_wait_timeout = waits;
    SELECT COALESCE(CONCAT('{"outcome": "', decided, '"}'), answer, '{}') AS answer;
END;
