// How busy an agent's slots are over time, for the metric muster_agent_utilisation.
// The agent reports each change; slot-seconds are added up in between.

import type { SlotReading } from '../../base/telemetry/metrics.js';
import type { Cancel, Clock } from '../../base/time/clock.js';

export interface SlotMeter {
  /** The agent has `slots` slots from now on, of which `busy` are taken. */
  set(slots: number, busy: number): void;
  read(): SlotReading;
}

const WINDOW_MS = 60_000;

export function createSlotMeter(clock: Clock): SlotMeter {
  let slots = 0;
  let busy = 0;
  let slotMs = 0;
  let busyMs = 0;
  let sinceMs = clock.monotonic();
  // The readings of the window, oldest first. The first one is the last before the window.
  let marks = [{ atMs: sinceMs, slotMs, busyMs }];

  function settle(): void {
    const nowMs = clock.monotonic();
    slotMs += slots * (nowMs - sinceMs);
    busyMs += busy * (nowMs - sinceMs);
    sinceMs = nowMs;
  }

  function set(newSlots: number, newBusy: number): void {
    settle();
    slots = newSlots;
    busy = newBusy;
  }

  function read(): SlotReading {
    settle();
    const start = marks.findLastIndex((mark) => mark.atMs <= sinceMs - WINDOW_MS);
    marks = [...marks.slice(Math.max(0, start)), { atMs: sinceMs, slotMs, busyMs }];
    const from = marks[0]!;
    const offered = slotMs - from.slotMs;
    const utilisation = offered > 0 ? (busyMs - from.busyMs) / offered : 0;
    return { slots, busy, slotSeconds: slotMs / 1000, busySeconds: busyMs / 1000, utilisation };
  }

  return { set, read };
}

/** The slots of an agent in this process. */
export interface SlotsOf {
  readonly id: string;
  readonly capacity: number;
  onBusy(listener: (busy: number) => void): void;
}

/** The meters of agents that come and go. */
export function createSlotMeters(clock: Clock) {
  const meters = new Map<string, SlotMeter>();
  return {
    slots: (): Map<string, SlotReading> => new Map([...meters].map(([id, meter]) => [id, meter.read()])),
    measureSlots(agent: SlotsOf): Cancel {
      const meter = createSlotMeter(clock);
      meter.set(agent.capacity, 0);
      agent.onBusy((busy) => meter.set(agent.capacity, busy));
      meters.set(agent.id, meter);
      return () => void (meters.get(agent.id) === meter && meters.delete(agent.id));
    },
  };
}
