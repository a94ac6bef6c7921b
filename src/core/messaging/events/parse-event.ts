// Parses the JSON of a stored event once, however many counters read it.

export type EventData = Readonly<Record<string, unknown>>;

const parsed = new WeakMap<object, EventData>();

export function parseEvent(event: { readonly text: string }): EventData {
  let data = parsed.get(event);
  if (data === undefined) {
    data = JSON.parse(event.text) as EventData;
    parsed.set(event, data);
  }
  return data;
}
