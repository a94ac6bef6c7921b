import { parentPort, workerData } from 'node:worker_threads';

parentPort.postMessage(new RegExp(workerData.pattern).test(workerData.text));
