// The event feed during a broker outage: it never throws into a publisher or out of a timer.

import { EVENT_NAMES } from '../../../../src/app/catalog.js';
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import type { Bus, ReturnedMessage } from '../../../../src/base/bus/port.js';
import { BrokerUnavailable } from '../../../../src/base/errors/errors.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import { EventFeed } from '../../../../src/core/messaging/events/publish.js';

it('drops events that it cannot send, and resumes when it can', async () => {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const { bus } = portsOf(world);
  let away = false;
  const sent: string[] = [];
  const unsteady: Pick<Bus, 'state' | 'send' | 'onReturn'> = {
    state: 'ready',
    send(message) {
      if (away) throw BrokerUnavailable('amqp://127.0.0.1', 'Unexpected close');
      sent.push(message.routingKey);
    },
    onReturn: (listener) => bus.onReturn(listener),
  };
  const emitter = createEmitter('test', clock);
  const feed = new EventFeed({ bus: unsteady, clock, prefix: 'feed', emitter, eventNames: EVENT_NAMES });
  const told: string[] = [];
  emitter.on((record) => void told.push(record.event));
  const ready = () => emitter.emit('task.ready', { task: 'a', capability: 'work' });
  ready();
  ready();
  away = true;
  // The probe has timed out, so the timer sends the buffered events.
  clock.advance(200);
  ready();
  away = false;
  ready();
  expect(sent).toEqual(['event.task.ready', 'event.task.ready']);
  expect(told).toEqual(['task.ready', 'task.ready', 'task.ready', 'task.ready']);
  feed.stop();
  world.broker.close();
});

it('is muted by a returned message, unless a listener has joined since it was sent', () => {
  const clock = new ManualClock();
  const emitter = createEmitter('test', clock);
  let sent = 0;
  let giveBack: (message: ReturnedMessage) => void = () => undefined;
  const bus: Pick<Bus, 'state' | 'send' | 'onReturn'> = {
    state: 'ready',
    send: () => void sent++,
    onReturn(listener) {
      giveBack = listener;
      return () => undefined;
    },
  };
  const feed = new EventFeed({ bus, clock, prefix: 'feed', emitter, eventNames: EVENT_NAMES });
  const sends = () => {
    const before = sent;
    emitter.emit('task.ready', { task: 'a', capability: 'work' });
    return sent - before;
  };
  const back = () => giveBack({ exchange: 'feed.event', routingKey: 'event.task.ready', type: 'task.ready' });
  expect(sends()).toBe(1);
  feed.wanted();
  back();
  expect(sends()).toBe(1);
  clock.advance(100);
  back();
  expect(sends()).toBe(0);
  feed.wanted();
  expect(sends()).toBe(1);
  feed.stop();
});
