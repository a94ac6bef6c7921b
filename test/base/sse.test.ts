// The body of a server-sent events response.
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { KEEPALIVE_MS, sseBody } from '../../src/base/net/sse.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';

it('sends keep-alives while the source is silent, and stops the source when the client leaves', async () => {
  const clock = new ManualClock();
  let hasStopped = false;
  const body = sseBody(clock, async function* (closed) {
    yield 'first';
    await once(closed, 'abort');
    hasStopped = true;
  });
  const reader = Readable.toWeb(body).pipeThrough(new TextDecoderStream()).getReader();
  expect((await reader.read()).value).toBe('first');
  for (let i = 0; i < 10; i++) {
    await turn();
    clock.advance(KEEPALIVE_MS);
    expect((await reader.read()).value).toBe(': keep-alive\n\n');
  }
  const closed = new Promise((resolve) => body.once('close', resolve));
  await reader.cancel();
  await closed;
  expect([hasStopped, clock.waiting]).toEqual([true, 0]);
});

it('stops pulling for a client that does not read, and disconnects it after a minute', async () => {
  const clock = new ManualClock();
  let pulled = 0;
  const body = sseBody(clock, async function* () {
    while (++pulled < 10_000) yield 'x'.repeat(16_384);
  });
  const reader = Readable.toWeb(body).getReader();
  await reader.read();
  await turn();
  expect(pulled).toBeLessThan(20);
  for (let i = 0; i < 4; i++) clock.advance(KEEPALIVE_MS);
  expect(body.destroyed).toBe(false);
  clock.advance(KEEPALIVE_MS);
  expect(body.destroyed).toBe(true);
});

it('disconnects such a client within seconds once the stream must end', async () => {
  const clock = new ManualClock();
  const stopping = new AbortController();
  async function* endless() {
    for (;;) yield 'x'.repeat(16_384);
  }
  const body = sseBody(clock, endless, { signal: stopping.signal });
  body.read();
  await turn();
  stopping.abort();
  for (let i = 0; i < 2; i++) clock.advance(2000);
  expect([body.destroyed, clock.waiting]).toEqual([true, 0]);
});
