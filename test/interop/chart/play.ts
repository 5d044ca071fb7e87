// The program that runs in the namespaces of machine.sh: play.js SCRATCH fast|full
import { Checks } from '../frame/suite.ts'
import { addCustomKinds, checkAcceptance } from './acceptance.ts'
import { ControlPlane } from './control-plane.ts'
import { Kubelet } from './kubelet.ts'
import { playGrown, playSeparate } from './open-scenes.ts'
import { playSecured } from './secured-scenes.ts'

const [scratch = '', length] = process.argv.slice(2)
const checks = new Checks('chart')
const plane = new ControlPlane(scratch)
await plane.start()
await addCustomKinds(plane)
const kubelet = new Kubelet(plane, scratch)
await kubelet.start()
const stage = { plane, kubelet, checks, scratch }

// Much of the time passes in timeouts, so two releases are played at once.
await Promise.all([
  playSecured(stage),
  (async () => {
    await checkAcceptance(stage)
    await playGrown(stage)
    if (length === 'full') await playSeparate(stage)
  })()
])
const { passed, failed, skipped } = checks
process.stdout.write(`${JSON.stringify({ passed, failed, skipped })}\n`, () => process.exit(0))
