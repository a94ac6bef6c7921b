import { AsyncLocalStorage } from 'node:async_hooks';
import * as fc from 'fast-check';
import { similarNames } from '../../../src/base/validation/similar-names.js';
import { unofferedOf } from '../../../src/core/queue/deliver/rules/unoffered.js';
import { OfferWatch } from '../../../src/core/queue/deliver/unoffered-warnings.js';
import { unofferedText } from '../../../src/core/queue/task/events.js';
import { connect } from '../../../src/index.js';

const OFFERED = ['greet', 'code-review', 'run-tests', 'deploy', 'build', 'build-docs'];

it.each([
  ['gret', ['greet']],
  ['greeet', ['greet']],
  ['grete', ['greet']],
  ['Greet', ['greet']],
  ['review-code', ['code-review']],
  ['code_review', ['code-review']],
  ['review', ['code-review']],
  ['buidl', ['build']],
  ['build-doc', ['build', 'build-docs']],
  ['translate', []],
])('for %j suggests %j', (name, meant) => {
  expect(similarNames(name, OFFERED)).toEqual(meant);
});

it('finds every name with one typo', async () => {
  const name = fc.stringMatching(/^[a-z]{3,20}$/);
  await fc.assert(
    fc.property(name, fc.nat(), (right, at) => {
      const i = at % right.length;
      expect(similarNames(right.slice(0, i) + right.slice(i + 1), [right])).toEqual([right]);
      expect(similarNames(`${right.slice(0, i)}x${right.slice(i)}`, [right])).toEqual([right]);
    }),
    { numRuns: 200 },
  );
});

it('reports each unoffered capability once, with a suggested fix', () => {
  const agents = [{ capabilities: OFFERED.map((name) => ({ name })) }] as never;
  const missing = unofferedOf(['greet', 'gret', 'gret', 'translate'], agents);
  expect(missing.map(unofferedText)).toEqual([
    "No agent offers 'gret': its tasks wait until one does. Did you mean 'greet'?",
    "No agent offers 'translate': its tasks wait until one does. Run 'muster agent list' to see the offered capabilities, or start an agent with 'muster agent run FILE'",
  ]);
});

it('warns in the context of each submission, so that the log has its trace id', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const { ports, emitter } = client.instance;
  const watch = new OfferWatch({ ...ports, emitter });
  const context = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  emitter.on((event) => void (event.event === 'task.unoffered' && seen.push([event.capability, context.getStore()])));
  for (const name of ['first', 'second']) {
    const { id } = await client.submit(name);
    context.run(name, () => watch.submitted(name, id));
  }
  await watch.stop();
  await client.close();
  expect(seen).toEqual([
    ['first', 'first'],
    ['second', 'second'],
  ]);
});
