import {
  isUsualRequest,
  isUsualResponse,
  requestEvent,
  responseEvent,
} from '../../../../src/core/messaging/requests/contract.js';

const request = {
  event_type: 'agent_request',
  event_id: 'r1',
  source_agent: 'client-1',
  target_agent: 'ann',
  action: 'greet',
  parameters: { name: 'Bob' },
  priority: 'medium',
  timeout_seconds: 300,
  created_at: '2026-12-20T00:00:00.000Z',
};
const response = {
  event_type: 'agent_response',
  event_id: 'e1',
  request_id: 'r1',
  source_agent: 'ann',
  target_agent: 'client-1',
  status: 'success',
  result: 'Hello',
  duration_ms: 1,
  created_at: '2026-12-20T00:00:00.000Z',
};
const LONG = 'x'.repeat(200);

/** Variants of the message with each field missing or of another type. */
function changed(message: Record<string, unknown>): Record<string, unknown>[] {
  return Object.keys(message).flatMap((field) =>
    [undefined, null, 7, -1, Number.POSITIVE_INFINITY, '', LONG, 'P0', {}, []].map((value) => ({
      ...message,
      [field]: value,
    })),
  );
}

describe('the fast-path validators for requests and responses', () => {
  it('accept the common form', () => {
    expect(isUsualRequest(request)).toBe(true);
    expect(isUsualResponse(response)).toBe(true);
  });

  it.each([
    ['request', request, isUsualRequest, requestEvent],
    ['response', response, isUsualResponse, responseEvent],
  ] as const)('accept no %s that the schema rejects or changes', (_, message, isUsual, schema) => {
    const accepted = changed(message).filter(isUsual as (value: unknown) => boolean);
    expect(accepted.length).toBeGreaterThan(0);
    for (const one of accepted) expect(schema.parse(one)).toEqual(one);
  });

  it.each([null, undefined, 'text', 7, []])('defer %p to the schema', (value) => {
    expect(isUsualRequest(value)).toBe(false);
    expect(isUsualResponse(value)).toBe(false);
  });
});
