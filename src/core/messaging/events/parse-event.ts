// Parses the JSON of a stored event once, however many counters read it.

export type EventData = Readonly<Record<string, unknown>>;

const parsed = new WeakMap<object, EventData>();

export function parseEvent(event: { readonly text: string }): EventData {
  return parsed.getOrInsertComputed(event, () => JSON.parse(event.text) as EventData);
}
