// Breakers judge the last attempts when these are too far apart to fill the window.
import { capability } from 'muster';
import { CAPABILITY, Fleet, KINDS } from '../../../support/three-agents.js';
import { HOUR, offer, start, useManualWorld, world } from '../../worker/manual-workflows.js';

it.each(KINDS)('opens for an agent %s whose failures are further apart than the window', async (kind) => {
  const fleet = await Fleet.open({ MUSTER_BREAKER_VOLUME: '3', MUSTER_BREAKER_WINDOW_MS: '1000' });
  const ann = await fleet.start(kind);
  for (let n = 0; n < 3; n++) {
    expect(fleet.seen('breaker.opened')).toEqual([]);
    await fleet.until(fleet.client.submit(CAPABILITY));
    const work = await fleet.until(ann.next());
    await fleet.until(work.fail({ code: 'ETIMEDOUT', message: 'no response', retryable: false }));
    await fleet.advance(1500);
  }
  expect(fleet.seen('breaker.opened')).toMatchObject([{ breaker: `capability:${CAPABILITY}` }]);
  await fleet.until(ann.stop());
  await fleet.close();
});

describe('with one attempt per minute', () => {
  useManualWorld();
  const ask = capability('ask', { retry: { max_attempts: 1 }, breaker: { volume: 4, percent: 75 } }).handle((input) => {
    if ((input as { fails: boolean }).fails) throw new Error('no response');
  });

  /** Runs a task for each letter, of which 'F' fails. Resolves to the open breakers. */
  async function openAfter(results: string): Promise<string[]> {
    for (const result of results) {
      await start('ask', { fails: result === 'F' });
      await world.advance(55_000);
    }
    const all = await world.client.instance.ports.breakers.list();
    return all.filter(({ state }) => state?.state !== 'closed').map(({ name }) => name);
  }

  it('judges only the last attempts, and forgets them when it closes', async () => {
    await offer(ask);
    expect(await openAfter('FF..FF..FF')).toEqual([]);
    expect(await openAfter('F')).toEqual(['capability:ask']);
    expect(await openAfter('.FFF')).toEqual([]);
  });

  it('does not open for one task that keeps failing', async () => {
    await offer(ask);
    const id = await start('ask', { fails: true }, { retry: { max_attempts: 12, base_ms: 60_000, cap_ms: 60_000 } });
    await world.advance(HOUR);
    expect(await world.client.task(id)).toMatchObject({ status: 'dead', attempt: 12 });
    expect(await openAfter('')).toEqual([]);
  });
});
