// RabbitMQ is killed again and again under load. No process is restarted, so each must resume publishing by itself.
import { seedOr } from '../support/seeds.js';
import { chaos } from './run.js';

it('finishes all work after repeated kills of the broker', async () => {
  const report = await chaos({ seed: seedOr(5), ms: 45_000, everyMs: 50, kinds: ['broker-kill'], patienceMs: 60_000 });
  expect(report.faults.filter(({ effective }) => effective).length).toBeGreaterThanOrEqual(2);
  expect([report.violations, report.verdict.lost]).toEqual([[], 0]);
}, 900_000);
