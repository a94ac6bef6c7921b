/**
 * An application whose copy of OpenTelemetry's API is earlier than Muster's, so that neither sees the other.
 *
 * @isolated It registers a global context manager.
 */
import { ROOT_CONTEXT } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { isTracingSuppressed } from '@opentelemetry/core';
import { RandomIdGenerator, SamplingDecision, TraceIdRatioBasedSampler } from '@opentelemetry/sdk-trace';
import { startTracing } from '../../../src/app/telemetry/tracing-sdk.js';
import { isInSample } from '../../../src/base/telemetry/host-sample.js';
import { REGISTERED, registrations, untraced } from '../../../src/base/telemetry/untraced.js';

const manager = new AsyncLocalStorageContextManager().enable();
beforeEach(() => Object.assign(globalThis, { [REGISTERED]: { version: '1.7.0', context: manager } }));
afterEach(() => Reflect.deleteProperty(globalThis, REGISTERED));

it("sees none of Muster's calls to its servers", () => {
  expect(untraced(() => isTracingSuppressed(manager.active()))).toBe(true);
});

it('is warned that its collector gets no spans, and keeps its registrations', async () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const tracing = await startTracing({ mode: 'jaeger', serviceName: 'x', jaegerEndpoint: 'http://127.0.0.1:9' });
  await tracing.shutdown();
  expect(String(warn.mock.calls[0]?.[0])).toContain('another copy of @opentelemetry/api, version 1.7.0');
  expect(registrations()?.context).toBe(manager);
});

it('samples the same traces without the SDK as with it', () => {
  const sampler = new TraceIdRatioBasedSampler(0.3);
  const ids = Array.from({ length: 500 }, () => new RandomIdGenerator().generateTraceId());
  const bySdk = ids.filter((id) => sampler.shouldSample(ROOT_CONTEXT, id).decision !== SamplingDecision.NOT_RECORD);
  expect(ids.filter((id) => isInSample(id, 0.3))).toEqual(bySdk);
});
