// The check finds nothing in unchanged code, at whatever moment it reads a history, and whatever has interrupted it.

import { startTrialAgent } from '../../../src/app/agent/agent.js';
import type { WorkflowRecord } from '../../../src/core/workflows/histories/record.js';
import { checkRecords } from '../../../src/integrations/changes/check.js';
import { Chance } from '../../../src/interfaces/testing/simulation/seeded-random.js';
import { generate } from '../../core/worker/equivalence/generate.js';
import { programOffers, Recording } from '../../core/worker/equivalence/offers.js';
import { seeds } from '../../core/worker/equivalence/seeds.js';
import { type Fault, simulate, type Tamper } from '../../core/worker/equivalence/simulate.js';
import { withMethods } from '../../support/embedded.js';
import { caseCount } from '../../support/seeds.js';

it('accepts every state of random workflows, and runs none of their steps', async () => {
  const subjects = seeds(caseCount(12)).map((seed) => ({
    seed,
    program: generate(seed, { runsAs: 'workflow', size: 8 }),
    recording: new Recording(),
  }));
  const records: WorkflowRecord[] = [];
  for (const [subject, { seed, program }] of subjects.entries()) {
    const afterEachWrite: Tamper = (ports) => {
      const { workflows } = ports;
      const write: typeof workflows.write = async (id, change) => {
        const written = await workflows.write(id, change);
        if (written.outcome !== 'written' || written.workflow.ended !== undefined) return written;
        const { state, doing, entries: count } = written.workflow;
        const entries = (await workflows.log(id, 0, count)).map(({ at, text }) => ({ at, entry: JSON.parse(text) }));
        const about = { format: 1, type: 'workflow', phase: 'running', started_at: '', input: { subject } } as const;
        records.push({ ...about, id: `seed-${seed}-${records.length}`, state, doing, entries });
        return written;
      };
      return { ...ports, workflows: withMethods(workflows, { write }) };
    };
    const chance = Chance.of(seed, 'faults');
    const fault = (): Fault => ({
      kind: chance.one(['crash', 'restart']),
      when: { point: chance.from(5, 60) },
      downMs: chance.one([0, 5000]),
    });
    const operator = { afterMs: 1000, ...(chance.hit(0.5) && { restores: chance.from(0, 5) }) };
    await simulate({ program, faults: [fault(), fault()], operator }, afterEachWrite);
  }

  const process = { isDead: false, isInterrupted: false, now: () => 0, sleep: async () => undefined, point() {} };
  const offers = programOffers((subject) => subjects[subject]!, process);
  const report = await checkRecords(startTrialAgent, offers, async function* () {
    yield* records;
  });
  expect(report.findings).toEqual([]);
  expect(report.checked).toBeGreaterThan(10 * subjects.length);
  expect(subjects.flatMap(({ recording }) => [...recording.work, ...recording.undos])).toEqual([]);
}, 600_000);
