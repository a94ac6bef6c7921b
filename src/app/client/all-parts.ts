// `muster/all`: adds in-memory mode and the exporters of traces and logs to a bundle. It has no effect outside a bundle.
import { parts as bundled } from './bundled-parts.js';
import { parts } from './parts.js';

Object.assign(bundled, parts);
