import { failuresOf, healthOf, probeUrl, UNHEALTHY_AFTER } from '../../../src/core/registry/health.js';

it('marks an agent healthy immediately, and unhealthy only gradually', () => {
  const seen = Array.from({ length: UNHEALTHY_AFTER + 2 }, (_, failures) => healthOf(failures));
  expect(seen).toEqual(['healthy', 'degraded', 'degraded', 'unhealthy', 'unhealthy']);
});

it("continues from another manager's state: a further failure never improves the status", () => {
  const order = ['unknown', 'healthy', 'degraded', 'unhealthy'] as const;
  for (const health of order) {
    const next = healthOf(failuresOf(health) + 1);
    expect(order.indexOf(next)).toBeGreaterThanOrEqual(order.indexOf(health));
  }
});

it.each([
  ['http://ann:8080', 'http://ann:8080/healthz'],
  ['http://ann:8080/agent', 'http://ann:8080/agent/healthz'],
  ['https://ann/agent/?token=x#y', 'https://ann/agent/healthz'],
])('checks %s at %s', (base, url) => {
  expect(probeUrl(base).href).toBe(url);
});
