// A value from outside reaches its task exactly, or its delivery is refused.
import { originalOf } from '../../../../src/base/bus/original.js';
import { readJson } from '../../../../src/base/json/parse.js';
import { readSendersJson } from '../../../../src/modules/automation/triggers/body.js';
import { workOf } from '../../../../src/modules/automation/triggers/plan.js';

it.each([
  '1234567890123456.78',
  '1234567890123456.75',
  '1.123456789012345678',
  '9007199254740993',
  '0.12345678901234567891e3',
])('%s is refused, or becomes a string if its sender cannot be changed', (number) => {
  expect(readJson(`{"a":${number}}`)).toEqual({ problem: expect.stringContaining('send it as text') });
  expect(readSendersJson(`{"a":${number}}`)).toEqual({ value: { a: number } });
});

it.each([
  '0.30000000000000004',
  '0.10000000000000001',
  '1.000000000000000056e-01',
  '19.990000000000000000',
  '1799553600.1234560',
])('%s stays a number', (number) => {
  for (const read of [readJson, readSendersJson]) expect(read(`[${number}]`)).toEqual({ value: [Number(number)] });
});

describe('a template', () => {
  const event = { amount: 5, note: null, items: [] };
  const message = { exchange: 'x', routing_key: 'k', ...originalOf({ headers: { id: 2 ** 60, small: 7 } }) };
  function inputOf(parameters: unknown): unknown {
    const trigger = { name: 't', when: { queue: 'q' }, task: { capability: 'pay', parameters } };
    return Object(workOf(trigger as never, { event, message } as never)).task.parameters;
  }

  it.each([
    ['${event.amuont}', "did you mean 'amount'"],
    ['Paid ${event.total} USD', 'write ${event.total ?? null}'],
    ['${event.total ?? event.sum}', 'no value'],
    ['${event.amount.cents}', 'no value'],
    ['${event.note.text}', 'write ${event.note.text ?? null}'],
    ['Note: ${event.note.text}', 'no value'],
    ['${event.items.0.sku}', 'no value'],
    ['${delivery.headers.other}', 'no value'],
    ['${delivery.headers.id}', 'above 2^53'],
    ['${delivery.headers.id ?? 0}', 'above 2^53'],
    ['${delivery.headers}', 'above 2^53'],
  ])('%s is refused', (template, why) => {
    expect(() => inputOf({ a: template })).toThrow(why);
  });

  it.each([
    ['${event.note}', null],
    ['${event.note.text ?? null}', null],
    ["Note: ${event.note.text ?? 'none'}", 'Note: none'],
    ['${event.note.text ?? event.amount}', 5],
    ['${!event.note.text}', true],
    ['${event.total ?? null}', null],
    ["${event.total ?? event.sum ?? 'none'}", 'none'],
    ['${event.total ?? event.amount}', 5],
    ['${event.total ?? 0}', 0],
    ['${!event.total}', true],
    ["${event.kind == 'x'}", false],
    ['${delivery.headers.small}', 7],
    ['${delivery.properties.correlation_id}', null],
  ])('%s gives %j', (template, value) => {
    expect(inputOf({ a: template })).toEqual({ a: value });
  });
});
