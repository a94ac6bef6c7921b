// The parts of OpenTelemetry's SDK that Muster uses. The build replaces this module with a bundle of them
// (scripts/build/opentelemetry.cjs). As installed packages, they would accept only one minor version of the application's
// API, and the install script of protobufjs would make `pnpm add` fail.
//
// NodeSDK is not among them, because it needs the logs of API 1.10, which an application with SDK 2 cannot have.
export { Metadata as GrpcMetadata } from '@grpc/grpc-js';
export { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
export * as core from '@opentelemetry/core';
export { OTLPTraceExporter as GrpcExporter } from '@opentelemetry/exporter-trace-otlp-grpc';
export { OTLPTraceExporter as JsonExporter } from '@opentelemetry/exporter-trace-otlp-http';
export { OTLPTraceExporter as ProtobufExporter } from '@opentelemetry/exporter-trace-otlp-proto';
export { B3InjectEncoding, B3Propagator } from '@opentelemetry/propagator-b3';
export * as resources from '@opentelemetry/resources';
export * as trace from '@opentelemetry/sdk-trace';
