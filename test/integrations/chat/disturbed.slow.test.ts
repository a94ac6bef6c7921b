// See disturbances.ts. In memory, a kill is the loss of every running attempt.
import * as fc from 'fast-check';
import { type Context, connect } from 'muster';
import { chatHandler } from 'muster/chat';
import { caseCount } from '../../support/seeds.js';
import { interrupt } from '../ai/scripted.js';
import { checkVisit, type Shop, visits } from './disturbances.js';
import { shop } from './shop.js';

it('shows the stored conversation and repeats no tool, whatever users and operators do', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_DRAIN_MS: 1 } });
  const effects: [string, string][] = [];
  const attempts: Context[] = [];
  let version = 0;
  const start = () =>
    shop({
      instructions: `Version ${++version}.`,
      delayMs: 2,
      onEffect: (effect, key) => effects.push([effect, key]),
      onTurn: (context) => attempts.push(context),
    })
      .agent(`desk-${version}`)
      .start(client);
  let running = await start();
  const place: Shop = {
    handler: chatHandler('support', { client, authorize: () => ({ user: 'ann', mayDecide: () => true }) }),
    effects: () => effects,
    async kill() {
      for (const context of attempts.splice(0)) interrupt(context);
    },
    async deploy() {
      await running.stop();
      running = await start();
    },
  };
  let count = 0;
  try {
    const property = fc.property(visits, (visit) => checkVisit(place, `c${++count}`, visit));
    await fc.assert(property, { numRuns: Number(process.env.MUSTER_TEST_RUNS ?? caseCount(15)), endOnFailure: true });
  } finally {
    await running.stop();
    await client.close();
  }
});
