// Every route and command at a usual size and at ten times that. Commands are compared, since they do not depend on the
// machine. MUSTER_BENCH_SEED repeats the sizes of a run, and MUSTER_BENCH_ROWS selects rows by a regular expression.
const { createHash, randomInt } = require('node:crypto');
const { startPostgres } = require('../postgres.cjs');

/** The highest ratios: of a call about one record or page, and of any other. */
const [OF_PAGE, OF_WHOLE] = [1.5, 12];
/** Idle processes send a few commands meanwhile, so a cheaper call counts as having this many. */
const MIN_COMMANDS = 30;
const seed = process.env.MUSTER_BENCH_SEED ?? String(randomInt(1_000_000));
const selected = new RegExp(process.env.MUSTER_BENCH_ROWS ?? '');

/** 300 to 450, in steps that divide into every kind of record. Each kind then fills a page. */
const usualSize = (figure) => 300 + 50 * (createHash('sha256').update(`${seed} ${figure}`).digest()[0] % 4);

function rowOf(figure, usual, large) {
  const ratio = Math.max(large.commands, MIN_COMMANDS) / Math.max(usual.commands, MIN_COMMANDS);
  const target = usual.isWhole ? OF_WHOLE : OF_PAGE;
  const error = usual.error ?? large.error;
  const { cpuMs, peakMiB, longestMs } = large;
  return {
    figure,
    unit: 'commands',
    muster: large.commands,
    raw: usual.commands,
    of: 'a tenth',
    ratio,
    target,
    better: 'lower',
    ok: ratio <= target && error === undefined,
    rounds: 1,
    note: error ?? `CPU ${cpuMs} ms, peak ${peakMiB} MiB, longest script ${longestMs} ms`,
    cpu_ms: cpuMs,
    peak_mib: peakMiB,
    longest_ms: longestMs,
    seed,
  };
}

async function wide(world, figure, more = {}) {
  const { measureInstallation } = require('../wide/measure.cjs');
  const size = usualSize(figure);
  process.stderr.write(`  seed ${seed}, sizes ${size} and ${10 * size}\n`);
  const measure = (n) =>
    measureInstallation(
      world,
      { ...world.settings(`${figure}-${n}`), MUSTER_LOG_LEVEL: 'error', ...more },
      n,
      selected,
    );
  const usual = await measure(size);
  const large = await measure(10 * size);
  const rows = [...usual].map(([name, first]) => rowOf(`${figure}: ${name}`, first, large.get(name)));
  return rows.sort((a, b) => a.ok - b.ok || b.ratio / b.target - a.ratio / a.target);
}

async function withPostgres(world) {
  const postgres = await startPostgres();
  return wide(world, 'wide-postgres', { MUSTER_POSTGRES_URL: postgres.url }).finally(postgres.stop);
}

module.exports = { 'wide-redis': (world) => wide(world, 'wide-redis'), 'wide-postgres': withPostgres };
