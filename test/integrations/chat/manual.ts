/** The chat 'desk' on virtual time, with one page that does not follow it. */
import { agent, type Offer } from 'muster';
import { chatHandler } from 'muster/chat';
import { ManualWorld } from 'muster/testing';
import { eventually } from '../../support/eventually.js';
import { openTab } from './tab.js';

async function open(offers: Offer[]) {
  const world = await ManualWorld.open();
  const { client } = world;
  const start = (offered: Offer[]) => agent('desk', offered, { concurrency: 1 }).start(client);
  let running = await start(offers);
  const handler = chatHandler('desk', { client, authorize: () => ({ user: 'ann', mayDecide: () => true }) });
  return {
    world,
    handler,
    page: openTab(handler, { follows: false }),
    until: (holds: () => boolean) => eventually(() => world.advance(100).then(holds), Boolean, { everyMs: 1 }),
    async deploy(next: Offer[]): Promise<void> {
      await world.until(running.stop());
      running = await start(next);
    },
  };
}

export async function withChat(
  offers: Offer[],
  use: (opened: Awaited<ReturnType<typeof open>>) => Promise<void>,
): Promise<void> {
  const opened = await open(offers);
  try {
    await use(opened);
  } finally {
    opened.page.close();
    await opened.world.close();
  }
}
