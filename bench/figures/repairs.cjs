// How long the repairs of a large backlog take, and how much other work continues meanwhile.
const { absolute } = require('../rounds.cjs');

const TASKS = 100_000;
const MIN_PER_SECOND = 500;
const SPAN = { window: 1, warmMs: 0, ms: 1000 };

async function repairs(world) {
  const count = world.quick ? TASKS / 20 : TASKS;
  const stage = world.stage();
  const settings = world.settings('bench-repairs');
  await stage.start('manager', 'muster/manager.cjs', settings);
  await stage.start('agent', 'muster/agent.cjs', settings, 'echo', ['bench-echo'], { concurrency: 10 });
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const repairer = await stage.start('repairer', 'muster/repairer.cjs', settings);
  await repairer.ask('fill', count);
  const before = await client.ask('tasks', { ...world.span, window: SPAN.window });
  const figures = [];
  for (const name of ['run-now', 'move', 'cancel']) {
    let isDone = false;
    const rates = [];
    const otherWork = async () => {
      while (!isDone) rates.push((await client.ask('tasks', SPAN)).rate);
    };
    const repaired = repairer.ask('repair', name, count).finally(() => {
      isDone = true;
    });
    const [seconds] = await Promise.all([repaired, otherWork()]);
    const extra = {
      other_before: before.rate,
      other_mean: rates.reduce((sum, rate) => sum + rate) / rates.length,
      other_min: Math.min(...rates),
    };
    figures.push(
      absolute({
        figure: `repairs-${name}-${count}`,
        unit: 's',
        muster: [seconds],
        target: count / MIN_PER_SECOND,
        extra,
      }),
    );
  }
  return figures;
}

module.exports = { repairs };
