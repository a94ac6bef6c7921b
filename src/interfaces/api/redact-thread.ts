// A worker thread that redacts one large response. It receives the JSON, and returns the bytes to send.
import { parentPort, workerData } from 'node:worker_threads';
import { redactPayload } from '../../base/telemetry/redact.js';

const bytes = new TextEncoder().encode(JSON.stringify(redactPayload(JSON.parse(workerData))));
parentPort!.postMessage(bytes, [bytes.buffer]);
