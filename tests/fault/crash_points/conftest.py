"""Says which cases of the crash-point matrix were drawn."""

from crash_matrix import all_cases
from run_seed import SEED


def pytest_report_collectionfinish(items):
    cases = sum(getattr(item, "originalname", "") == "test_a_crash_at_this_point_leaves_one_outcome" for item in items)
    return f"crash points: {cases} of {len(all_cases())} cases; CONCORDAT_SEED={SEED} repeats the draw" if cases else []
