// Whether the time per task of a feature stays the same with ten times as many tasks.
const { median } = require('../measure.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const TARGET = 1.5;

const growth =
  (figure, command, { hasManager = true } = {}) =>
  async (world) => {
    const large = world.quick ? 2000 : 10_000;
    const stage = world.stage();
    const settings = { ...world.settings(figure), MUSTER_LOG_LEVEL: 'error' };
    if (hasManager) await stage.start('manager', 'muster/manager.cjs', settings);
    const user = await stage.start('user', 'muster/growth.cjs', settings);
    const measure = (count) => async () => {
      const { ms, bytes } = await user.ask(command, count);
      return { us: (1000 * ms) / count, bytes };
    };
    const sides = { muster: measure(large), raw: measure(large / 10) };
    await sides.raw();
    const { others, muster, raw } = await inTurn(world.quick ? 1 : 3, stage, sides);
    const times = (rounds) => rounds.map(({ us }) => us);
    const extra = muster[0].bytes === undefined ? {} : { heap_bytes: median(muster.map(({ bytes }) => bytes)) };
    const about = { figure: `${figure}-${large}`, unit: 'us/task', of: `${large / 10} tasks`, better: 'lower' };
    return [compared({ ...about, muster: times(muster), raw: times(raw), target: TARGET, others, extra })];
  };

module.exports = {
  'growth-handlers': growth('growth-handlers', 'handlers'),
  'growth-replace': growth('growth-replace', 'replace'),
  'growth-history': growth('growth-history', 'history'),
  'growth-retries': growth('growth-retries', 'retries'),
  'growth-stand-in': growth('growth-stand-in', 'delayed', { hasManager: false }),
};
