"""Compares the inbox of each database with the model, under seeded schedules that span months."""

from collections import Counter

from inbox_databases import DAY, NEW, REPEAT, UNKNOWN
from inbox_model import Model, Record, Topics
from run_seed import generator

STEPS = 1500


def let_time_pass(inbox, rng):
    inbox.set_clock(inbox.now + (rng.randrange(3 * DAY) if rng.random() < 0.03 else 1000))
    if rng.random() < 0.03:
        inbox.maintain()


def deliver(inbox, model, record, commits=True):
    inbox.run("BEGIN")
    answer = inbox.receive(record)
    inbox.run("COMMIT" if commits else "ROLLBACK")
    assert answer in model.answers(record, inbox.now), record
    if commits:
        model.commit(record, answer, inbox.now)
    return answer


def test_any_order_of_deliveries(inbox):
    rng = generator("any order")
    model, topics, answers = Model(), Topics(rng), Counter()
    for _ in range(STEPS):
        let_time_pass(inbox, rng)
        newest = topics.produce(inbox.now)
        record = rng.choice((newest, rng.choice(topics.records[-30:]), rng.choice(topics.records)))
        answers[deliver(inbox, model, record, rng.random() < 0.9)] += 1
    answers.update(deliver(inbox, model, record) for record in topics.records)
    assert answers.keys() == {NEW, REPEAT}
    assert inbox.run("SELECT count(*) FROM concordat_inbox_offsets")[0][0] > 0


def test_topics_with_equal_ids_share_a_retry_topic(inbox):
    for offset, topic in enumerate(("order", "refund")):
        assert inbox.receive(Record(offset, inbox.now, b"7", topic="retry", origin=(topic, 0, 5, inbox.now))) == NEW


def test_a_new_consumer_follows_one_of_0_5_0(released):
    inbox, rng = released, generator("in turns")
    model, topics, answers = Model(), Topics(rng), Counter()
    for step in range(STEPS):
        if step == STEPS // 4:
            inbox.upgrade()
        let_time_pass(inbox, rng)
        newest = topics.append(Record(0, inbox.now, b"%d" % step))
        recent = rng.choice([record for record in topics.records[-3:] if record.time_ms // DAY == inbox.now // DAY])
        if step < STEPS // 4:
            answer = inbox.receive_released(recent)
            assert answer in model.answers(recent, inbox.now), recent
            model.commit(recent, answer, inbox.now)
            model.doubtful |= {record.place for record in topics.records}
        else:
            answers[deliver(inbox, model, rng.choice((newest, recent, rng.choice(topics.records))))] += 1
    assert answers.keys() == {NEW, REPEAT, UNKNOWN}


def test_topics_are_recreated(inbox):
    rng = generator("recreated")
    model, topics, used = Model(), Topics(rng), set()
    for step in range(STEPS):
        let_time_pass(inbox, rng)
        if rng.random() < 0.02:
            topics = Topics(rng)
        newest = topics.append(Record(0, inbox.now, b"%d" % step))
        if newest.offset // 2048 in used:
            model.doubtful |= {record.place for record in topics.records}
        used.add(newest.offset // 2048)
        if rng.random() < 0.6:
            assert deliver(inbox, model, newest) == NEW
        else:
            deliver(inbox, model, rng.choice(topics.records))
