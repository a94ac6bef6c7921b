// Makes the store tests that a file imports after this one run on an embedded server: see store-server.ts.
import { useEmbeddedServer } from './store-server.js';

useEmbeddedServer();
