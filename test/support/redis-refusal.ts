// For tests that kill Redis while a client holds locks.
import type { Client } from '../../src/app/client/client.js';

/**
 * `refused` resolves once Redis refuses a connection of this client. Restart Redis only then: a client that is not
 * refused cannot tell a restart from a cut connection, and gives up its locks unless it renews them within a second.
 */
export async function watchRefusal({ instance }: Client): Promise<{ refused: Promise<void> }> {
  let notify = (): void => undefined;
  const refused = new Promise<void>((resolve) => {
    notify = resolve;
  });
  const listen = (state: string): void => {
    if (state === 'down') notify();
  };
  await instance.ports.locks.onNotice('nobody', () => undefined, listen);
  return { refused };
}
