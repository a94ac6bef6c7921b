// How waiting retries affect other work, and whether they return on time.
const { compared, inTurn } = require('../rounds.cjs');

const WINDOW = 100;
const RETRIES = 50_000;
/** All of them wait while the other work is measured. */
const FIRST_MS = 150_000;
const LAST_MS = 230_000;

/**
 * Throughput of other work with 50,000 waiting retries, relative to the same servers before and afterwards.
 */
async function retries(world) {
  const count = world.quick ? RETRIES / 10 : RETRIES;
  const [first, last] = world.quick ? [FIRST_MS / 3, LAST_MS / 3] : [FIRST_MS, LAST_MS];
  const stage = world.stage();
  const settings = world.settings('bench-retries');
  await stage.start('manager', 'muster/manager.cjs', settings);
  await stage.start('agent', 'muster/agent.cjs', settings, 'echo', ['bench-echo'], { concurrency: WINDOW });
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const stumbler = await stage.start('stumbler', 'muster/stumbler.cjs', settings);
  const span = { ...world.span, window: WINDOW };
  const rates = async () => {
    const { work, others } = await inTurn(world.rounds, stage, { work: () => client.ask('tasks', span) });
    return { rates: work.map(({ rate }) => rate), others };
  };
  const before = await rates();
  const { fillMs, backAlready } = await stumbler.ask('fill', count, first, last);
  const beside = await rates();
  const stillWaiting = await stumbler.ask('waiting');
  if (backAlready > 0 || stillWaiting < count)
    throw new Error(
      `${count - stillWaiting} of ${count} came back before the end of the measurement: it took too long.`,
    );
  const waits = await stumbler.ask('waits');
  const after = await rates();
  return [
    compared({
      figure: `retries-${count}`,
      unit: 'tasks/s',
      target: 0.9,
      better: 'higher',
      of: 'none waiting',
      muster: beside.rates,
      raw: before.rates.map((rate, round) => (rate + after.rates[round]) / 2),
      others: Math.max(before.others, beside.others, after.others),
      extra: { before: before.rates, after: after.rates, fill_ms: Math.round(fillMs), ...waits },
    }),
  ];
}

module.exports = { retries };
