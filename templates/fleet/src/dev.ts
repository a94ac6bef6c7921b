// `npm run dev`: plays two nights in this process's memory, on a clock that skips every wait.
import { ManualWorld } from 'muster/testing';
import { demoServices, TROUBLE } from './demo.ts';
import { createFleet } from './fleet.ts';
import { describe, openPublisher } from './publisher.ts';

await using world = await ManualWorld.open();
await Promise.all(createFleet('dev', demoServices(world.sleep, TROUBLE)).map((agent) => agent.start(world.client)));
const publishNight = await openPublisher(world.channel(), {
  user: 'dev',
  onOutcome: (outcome) => console.log(`  ${describe(outcome)}`),
});

for (const [night, urgent] of Object.entries({ monday: [], tuesday: ['payments'] })) {
  console.log(`The runs of ${night}, in memory${urgent.length > 0 ? `, with a P0 fix for ${urgent}` : ''}:`);
  await publishNight(night, urgent);
  await world.advance(24 * 3_600_000);
}
console.log(
  'Next: README.md shows how to repair the failed runs on real servers. An edit in src/ plays the nights again.',
);
