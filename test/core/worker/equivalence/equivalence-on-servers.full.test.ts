// A sample of the property test with histories in PostgreSQL. Many programs run concurrently while their agent is replaced
// repeatedly.
import { setTimeout as delay } from 'node:timers/promises';
import { isFinal } from '../../../../src/core/tasks/contract.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type Settings, type World, world } from '../../../support/world.js';
import { compareEffects } from './check.js';
import { ownMessage } from './execute.js';
import { generate } from './generate.js';
import { interpret, type Timing } from './interpreter.js';
import { answer, type Process, programOffers, Recording, type Subject, workerOffer } from './offers.js';
import { printBlock } from './print.js';
import { type Named, operationsOf, type Program } from './program.js';
import { seeds } from './seeds.js';

/** The agent is replaced after it has called the code of steps this many times. */
const CALLS_PER_AGENT = 5;
const ASK_AGAIN_MS = 200;

jest.setTimeout(300_000);

const processOf = (point: () => void = () => undefined) =>
  ({
    isDead: false,
    isInterrupted: false as boolean,
    now: Date.now,
    sleep: (ms: number) => delay(ms),
    point,
  }) satisfies Process;

/** The programs do not depend on time, so any timing will do. */
function anyTiming({ body }: Program): Timing {
  const answered = operationsOf(body).filter((operation) => 'at' in operation);
  return {
    workEnded: (_, { ms }, now) => now + ms,
    registered: (_, now) => now,
    answered: (name) => (answered.some((operation) => operation.name === name) ? 0 : undefined),
    messages: answered.flatMap(({ name, ...rest }) => ('inbox' in rest ? { name, inbox: rest.inbox, at: 0 } : [])),
    rank: () => 0,
    until: Number.POSITIVE_INFINITY,
  };
}

/** Resolves to what differs from the plain program. */
async function differences({ client }: World, seed: number, { program, recording }: Subject): Promise<string[]> {
  const { id } = await client.submit(program.runsAs, { subject: seed }, { retry: { max_attempts: 5, base_ms: 10 } });
  let hasEnded = false;
  const call = async (operation: Named): Promise<void> => {
    if (!('at' in operation)) return;

    await delay(operation.at);
    const onError = (error: { readonly code?: string }): boolean => {
      // On a busy machine, a connection to PostgreSQL may time out. The call is then repeated.
      if (error.code !== 'WORKFLOW_ENDED' && error.code !== 'STORE_UNAVAILABLE') throw error;
      return error.code === 'WORKFLOW_ENDED';
    };
    while (!hasEnded && !(await answer(client, id, operation).catch(onError))) await delay(ASK_AGAIN_MS);
  };
  const ended = client.outcome(id).finally(() => {
    hasEnded = true;
  });
  const [{ status, output, error }] = await Promise.all([ended, ...operationsOf(program.body).map(call)]);
  await eventually(
    () => client.task(`${id}.undo-1`),
    (undo) => undo === undefined || isFinal(undo.status),
  );
  const expected = await interpret(program, anyTiming(program));
  const outcome = status === 'completed' ? `returns ${output}` : `throws ${ownMessage(error)}`;
  const texts = [...compareEffects(recording, expected, outcome)].map(({ text }) => text);
  for (const seen of recording.runs.flat()) if (!expected.seen.includes(seen)) texts.push(`the code saw ${seen}`);
  return texts.length === 0 ? [] : [`Seed ${seed}: ${texts.join('; ')}\n${printBlock(program.body)}`];
}

async function sample(settings: Settings): Promise<void> {
  const subjects = new Map(
    seeds(16).map((seed): [number, Subject] => {
      const program = generate(seed, { runsAs: seed % 4 === 0 ? 'handler' : 'workflow', size: 6, isTimeless: true });
      return [seed, { program, recording: new Recording() }];
    }),
  );
  const subjectOf = (seed: number): Subject => subjects.get(seed)!;
  const w = await world({ settings });
  try {
    await w.manager();
    await w.join('worker', workerOffer(subjectOf, processOf()), { concurrency: 50 });
    const compared = Promise.all([...subjects].map(([seed, subject]) => differences(w, seed, subject)));
    let agents = 0;
    for (let isOver = false; !isOver;) {
      let process!: ReturnType<typeof processOf>;
      const used = new Promise<false>((resolve) => {
        let calls = 0;
        process = processOf(() => (++calls === CALLS_PER_AGENT ? resolve(false) : undefined));
      });
      const agent = await w.join(`runner-${++agents}`, programOffers(subjectOf, process), { concurrency: 50 });
      isOver = await Promise.race([used, compared.then(() => true)]);
      process.isInterrupted = true;
      await agent.stop();
    }
    expect((await compared).flat().join('\n\n')).toBe('');
  } finally {
    await w.close();
  }
}

describeWithPostgres('on PostgreSQL', () => {
  it('equals the plain programs', async () => sample({ MUSTER_POSTGRES_URL: await postgresUrl() }));
});
