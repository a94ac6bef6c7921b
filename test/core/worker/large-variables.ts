// Suspends 24 long workflows with 16 MB of variables each, then resumes them and prints their results.
import { agent, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';

const holder = workflow('holder', async (input, flow) => {
  for (let n = 0; n < 64; n++) await flow.step(`step ${n}`, () => n);
  const numbers = new Array<number>(2_000_000).fill(Number(input) + 0.5);
  await flow.event('go');
  return numbers.at(-1);
});

async function main(): Promise<void> {
  const world = await ManualWorld.open();
  const running = await agent('small', [holder]).start(world.client);
  const ids: string[] = [];
  for (let n = 0; n < 24; n++) {
    ids.push((await world.client.submit('holder', n)).id);
    await world.advance(2000);
  }
  const results: unknown[] = [];
  for (const id of ids) {
    await world.until(world.client.workflows.send(id, 'go'));
    results.push(await world.until(world.client.result(id)));
  }
  await world.until(running.stop());
  await world.close();
  console.log(JSON.stringify(results));
}

void main();
