// Builds the images, and runs them as Compose and the Helm chart describe. One file, because the suites share their
// builds, and each needs both cores.

import { describeUnless } from '../support/skip.js';
import { describeChart } from './chart.suite.js';
import { describeCompose } from './compose.suite.js';
import { obstacle } from './host.js';
import { describeImages } from './images.suite.js';

// The first run also compiles Jaeger, and builds every base image.
jest.setTimeout(1_500_000);

describeUnless(obstacle())('in containers', () => {
  describeImages();
  describeCompose();
  describeChart();
});
