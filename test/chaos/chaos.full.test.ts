// A short `npm run chaos`: one seed, 30 seconds of load and faults, then a check of every process's history.
import { figure } from '../support/load.js';
import { seedOr } from '../support/seeds.js';
import { FAULT_KINDS } from './plan.js';
import { chaos } from './run.js';

const SEED = seedOr(77);
/** Other tests share the machine. */
const PATIENCE_MS = 30_000;
const KINDS = FAULT_KINDS.filter((kind) => kind !== 'redis-rewind' && kind !== 'broker-alarm');

it('half a minute of chaos loses nothing, settles nothing twice, and leaves nothing behind', async () => {
  const report = await chaos({ seed: SEED, ms: 30_000, everyMs: 250, kinds: KINDS, patienceMs: PATIENCE_MS });
  const { attempted, accepted, completed, dead, cancelled, lost, redriven, executionsPerTask } = report.verdict;
  const effective = report.faults.filter((fault) => fault.effective).map((fault) => fault.kind);
  figure(
    `chaos, seed ${SEED}: ${effective.join(', ')}; ${attempted} tasks attempted, ${accepted} accepted, ${completed} completed, ${dead} dead, ` +
      `${cancelled} cancelled, ${lost} lost, ${redriven} letters redriven, ${executionsPerTask.toFixed(2)} executions per task, drained after ${report.drainedMs} ms`,
  );
  expect(report.violations).toEqual([]);
  expect(lost).toBe(0);
  expect(accepted).toBeGreaterThan(20);
  expect(redriven).toBeGreaterThan(0);
  expect(effective.length).toBeGreaterThanOrEqual(3);
}, 900_000);
