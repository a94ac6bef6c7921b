// Measures the sides of a comparison in alternating rounds, and computes figures from them.
const { existsSync, readFileSync } = require('node:fs');
const { cpus } = require('node:os');
const { cpuUs, median, now } = require('./measure.cjs');

/** A round is quiet if other processes used at most this share of the machine. */
const QUIET_SHARE = 0.1;
const WAIT_MS = 1500;
/** The maximum number of additional rounds to replace noisy ones. */
const EXTRA_ROUNDS = 2;
const LOOK_MS = 150;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Waits a limited time for the machine to become idle. On a busy machine, the figures report the load. */
async function waitForQuiet(stage) {
  const giveUpAt = now() + WAIT_MS;
  while (now() < giveUpAt) {
    const others = await othersDuring(stage, () => pause(LOOK_MS));
    if (!(others.share > QUIET_SHARE)) return;
  }
}

/** Runs `measure`, and returns the share of the machine's CPUs that other processes used. */
async function othersDuring(stage, measure) {
  const [began, busyBefore, oursBefore] = [now(), machineBusyUs(), await oursUs(stage)];
  const answer = await measure();
  const busy = machineBusyUs() - busyBefore - ((await oursUs(stage)) - oursBefore);
  return { answer, share: Math.max(0, busy / ((now() - began) * 1000 * cpus().length)) };
}

async function oursUs(stage) {
  const each = await stage.cpu();
  return Object.values(each).reduce((sum, us) => sum + us, cpuUs());
}

/** The busy time of all CPUs in microseconds, including steal time. */
function machineBusyUs() {
  if (!existsSync('/proc/stat')) {
    return cpus().reduce((sum, { times }) => sum + (times.user + times.nice + times.sys + times.irq) * 1000, 0);
  }
  const [user, nice, system, , , irq, softirq, steal] = readFileSync('/proc/stat', 'utf8')
    .split('\n', 1)[0]
    .trim()
    .split(/\s+/)
    .slice(1)
    .map(Number);
  return (user + nice + system + irq + softirq + steal) * 10_000;
}

/**
 * Measures the sides in turn for `rounds` rounds, reversing the order in every second round, so that drift affects all
 * sides equally. Noisy rounds are repeated, up to EXTRA_ROUNDS, and the quietest rounds count.
 * @template T
 * @param {number} rounds
 * @param {import('./stage.cjs').Stage} stage
 * @param {Record<string, () => Promise<T>>} sides
 * @returns {Promise<Record<string, T[]> & { others: number }>} `others`: the median CPU share of other processes
 */
async function inTurn(rounds, stage, sides) {
  const names = Object.keys(sides);
  const taken = [];
  const isQuiet = (round) => !(round.others > QUIET_SHARE);
  for (let i = 0; i < rounds + EXTRA_ROUNDS && taken.filter(isQuiet).length < rounds; i++) {
    const answers = {};
    let others = 0;
    for (const name of i % 2 === 0 ? names : [...names].reverse()) {
      await waitForQuiet(stage);
      const { answer, share } = await othersDuring(stage, sides[name]);
      answers[name] = answer;
      others = Math.max(others, share);
    }
    taken.push({ answers, others });
  }
  const kept = taken.sort((a, b) => a.others - b.others).slice(0, rounds);
  const answers = Object.fromEntries(names.map((name) => [name, kept.map((round) => round.answers[name])]));
  return { ...answers, others: median(kept.map((round) => round.others)) };
}

/**
 * Computes a figure from its rounds. The ratio is the median of the per-round ratios, since both sides of a round ran
 * under the same conditions.
 * @param {{ figure: string, unit: string, muster: number[], raw: number[], target: number, better: 'higher' | 'lower',
 *   others: number, of?: string, extra?: object }} given
 */
function compared({ figure, unit, muster, raw, target, better, others, of = 'raw amqplib', extra = {} }) {
  const ratio = median(muster.map((value, round) => value / raw[round]));
  return {
    figure,
    muster: median(muster),
    raw: median(raw),
    ratio,
    target,
    ok: target === undefined || (better === 'higher' ? ratio >= target : ratio <= target),
    rounds: muster.length,
    unit,
    better,
    of,
    others_cpu: others,
    ...extra,
  };
}

/** A figure with an absolute limit and no baseline. */
function absolute({ figure, unit, muster, target, extra = {} }) {
  const value = median(muster);
  return {
    figure,
    muster: value,
    raw: null,
    ratio: null,
    target,
    ok: value <= target,
    rounds: muster.length,
    unit,
    better: 'lower',
    of: '',
    ...extra,
  };
}

module.exports = { absolute, compared, inTurn };
