// Runs the tests of this folder's Redis store on the embedded server.
import '../../../support/on-embedded.js';
import './redis-store.live.test.js';
