// The program that runs in the namespaces of machine.sh: play.ts STORY
import { Checks } from '../frame/suite.ts'
import { addCustomKinds } from './acceptance.ts'
import { ControlPlane } from './control-plane.ts'
import { Kubelet } from './kubelet.ts'
import { NameServer } from './name-server.ts'
import { STORIES } from './stories.ts'

const scratch = '/tmp'
const checks = new Checks('chart')
const plane = new ControlPlane(scratch)
await plane.start()
await addCustomKinds(plane)
const names = new NameServer(plane)
const kubelet = new Kubelet(plane, scratch)
await kubelet.start()
await STORIES[process.argv[2]!]!({ plane, kubelet, names, checks, scratch })
const { passed, failed, skipped } = checks
process.stdout.write(`${JSON.stringify({ passed, failed, skipped })}\n`, () => process.exit(0))
