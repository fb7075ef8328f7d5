"""Writes reference values for CUPED and ratio metrics, computed by gbstats, GrowthBook's statistics engine (MIT license).

    pip install gbstats==0.8.0 && python gbstats_vectors.py > gbstats_vectors.jsonl

Each line has the totals of random users as hoist stores them, and the results of gbstats for the same users.
"""

import json
from dataclasses import dataclass

import numpy as np
from gbstats.frequentist.tests import (
    FrequentistConfig,
    SequentialConfig,
    SequentialTwoSidedTTest,
    TwoSidedTTest,
)
from gbstats.models.statistics import (
    RatioStatistic,
    RegressionAdjustedStatistic,
    SampleMeanStatistic,
    TestStatistic,
)

random = np.random.default_rng(1)


@dataclass
class Users:
    y: np.ndarray  # value
    d: np.ndarray  # denominator events
    x: np.ndarray  # covariate; NaN if missing


def draw(kind: str, users: int, lift: float, missing: float) -> Users:
    interest = random.lognormal(0, 0.8, users)
    orders = random.poisson(0.4 * interest * lift)
    price = 20 * np.sqrt(interest) * random.lognormal(0, 0.4, users)
    x = np.where(random.random(users) < missing, np.nan, interest * random.lognormal(3, 0.3, users))
    y = {"rate": 1.0 * (orders > 0), "mean": orders * price, "ratio": orders * price * lift}[kind]
    return Users(y, 1.0 * orders * (kind == "ratio"), x)


def totals(kind: str, u: Users) -> dict[str, object]:
    out: dict[str, object] = {"people": len(u.y), "events": int((u.y > 0).sum())}
    if kind != "rate":
        out |= {"sum": u.y.sum(), "squares": u.y @ u.y}
    if kind == "ratio":
        out["denominator"] = {"users": int((u.d > 0).sum()), "sum": u.d.sum(), "squares": u.d @ u.d, "products": u.y @ u.d}
    known = ~np.isnan(u.x)
    x, y, d = u.x[known], u.y[known], u.d[known]
    if known.any():
        out["covariate"] = {"users": len(x), "sum": x.sum(), "squares": x @ x, "values": y.sum(), "products": x @ y,
                            "denominators": d.sum(), "denominatorProducts": x @ d}
    return out


def mean(values: np.ndarray) -> SampleMeanStatistic:
    return SampleMeanStatistic(n=len(values), sum=values.sum(), sum_squares=values @ values)


def linearised(y: np.ndarray, d: np.ndarray) -> np.ndarray:
    ratio = y.sum() / d.sum()
    return ratio + (y - ratio * d) / d.mean()


def statistics(kind: str, arms: list[Users]) -> list[TestStatistic]:
    x = np.concatenate([u.x for u in arms])
    if np.isnan(x).all():
        return [RatioStatistic(n=len(u.y), m_statistic=mean(u.y), d_statistic=mean(u.d), m_d_sum_of_products=u.y @ u.d) for u in arms]
    out = []
    for u in arms:  # gbstats 0.8.0 has no CUPED for ratios, so it gets their linearised values. Its tests compute theta.
        y, pre = linearised(u.y, u.d) if kind == "ratio" else u.y, np.nan_to_num(u.x - np.nanmean(x))
        out.append(RegressionAdjustedStatistic(n=len(y), post_statistic=mean(y), pre_statistic=mean(pre), post_pre_sum_of_products=y @ pre, theta=0))
    return out


def main() -> None:
    for kind, sizes, missing in [("mean", (5000, 5000), 0.0), ("mean", (5000, 5000), 0.3), ("mean", (18000, 2000), 0.0), ("rate", (5000, 5000), 0.0),
                                 ("ratio", (5000, 5000), 1.0), ("ratio", (18000, 2000), 1.0), ("ratio", (5000, 5000), 0.3)]:
        arms = [draw(kind, sizes[0], 1, missing), draw(kind, sizes[1], 1.1, missing)]
        a, b = statistics(kind, arms)
        fixed = TwoSidedTTest(a, b, FrequentistConfig(difference_type="absolute", alpha=0.025)).compute_result()
        sequential = SequentialTwoSidedTTest(a, b, SequentialConfig(difference_type="absolute", sequential_tuning_parameter=10000)).compute_result()
        print(json.dumps({"kind": kind, "arms": [totals(kind, u) for u in arms], "difference": fixed.expected, "standardError": fixed.uplift.stddev,
                          "fixedHigh": fixed.ci[1], "sequentialHigh": sequential.ci[1]}))


if __name__ == "__main__":
    main()
