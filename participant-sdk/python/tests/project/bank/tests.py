from decimal import Decimal

from concordat_sdk import Refused
from concordat_sdk.testing import Rehearsal
from django.db import connection, transaction
from django.test import TestCase, TransactionTestCase

from bank.models import Account
from bank.transactions import Posting, service, transfer


class BookTest(TransactionTestCase):
    def test_a_posting_takes_effect_with_the_commit(self):
        account = Account.objects.create(id="anna", balance=100)
        with Rehearsal(service) as bank:
            bank.prepare("bank", Posting("anna", Decimal("-12.50"))).commit()
        account.refresh_from_db()
        self.assertEqual(account.balance, Decimal("87.50"))


class CarelessTest(TransactionTestCase):
    def test_a_branch_is_left_open(self):
        """The flush after this test would wait for the branch."""
        Account.objects.create(id="anna", balance=100)
        Rehearsal(service).prepare("bank", Posting("anna", Decimal(1)))


class AtomicTest(TestCase):
    def test_a_prepare_is_refused(self):
        with self.assertRaisesRegex(RuntimeError, "TransactionTestCase"):
            Rehearsal(service).prepare("bank", Posting("anna", Decimal(1)))
        with self.assertRaisesRegex(RuntimeError, "TransactionTestCase"), Rehearsal(service):
            pass

    def test_a_step_joins_the_transaction_of_the_test(self):
        Account.objects.create(id="anna", balance=100)
        with self.captureOnCommitCallbacks() as callbacks:
            Rehearsal(service).step("bank", Posting("anna", Decimal(1)))
        self.assertEqual((Account.objects.get().balance, len(callbacks)), (101, 1))

    def test_a_refused_step_leaves_the_transaction_of_the_test_open(self):
        Account.objects.create(id="anna", balance=0)
        with self.assertRaisesRegex(Refused, "insufficient funds"):
            Rehearsal(service).step("bank", Posting("anna", Decimal(-1)))
        self.assertEqual(Account.objects.count(), 1)

    def test_a_transfer_leaves_the_transaction_of_the_test_open(self):
        Account.objects.create(id="anna", balance=100)
        transfer("transfer-3", "anna", "ben", Decimal(1))
        self.assertEqual(Account.objects.count(), 1)


class TransferTest(TransactionTestCase):
    def test_a_transfer_is_submitted(self):
        Account.objects.count()
        self.assertTrue(transfer("transfer-1", "anna", "ben", Decimal(1)).completed)
        self.assertIsNone(connection.connection)

    def test_a_transfer_inside_atomic_fails_and_loses_no_write(self):
        with transaction.atomic():
            Account.objects.create(id="anna", balance=100)
            with self.assertRaisesRegex(transaction.TransactionManagementError, "non_atomic_requests"):
                transfer("transfer-2", "anna", "ben", Decimal(1))
        self.assertEqual(Account.objects.count(), 1)
