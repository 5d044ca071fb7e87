// Tests the Helm chart. Real Helm installs it on a real control plane, whose controllers create and replace the pods.
// kubelet.ts runs these pods with container/entry in Linux namespaces, which needs root.
import { fileURLToPath } from 'node:url'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { CLONE } from './release.ts'
import { checkValues } from './values.ts'

const PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl', 'unshare', 'nsenter', 'setpriv', 'ip']
const NAMESPACES = ['--mount', '--net', '--pid', '--fork', '--mount-proc', '--kill-child']
const CANNOT_MOUNT = 3

export const chart: Suite = {
  name: 'chart',
  settings: {},
  async run({ kind, scratch, fast }, checks) {
    if (kind !== 'moldau') return
    if (which('helm') === undefined) return checks.skip('all', missingTool('helm'))
    await checkValues(scratch, checks)
    if (checks.wants('the scenes')) await play(scratch, fast, checks)
  }
}

async function play(scratch: string, fast: boolean, checks: Checks): Promise<void> {
  const missing = PROGRAMS.filter(each => which(each) === undefined)
  if (missing.length > 0) return checks.skip('the scenes', missingTool(missing))
  if (process.getuid?.() !== 0) return checks.skip('the scenes', missingTool('root'))
  const program = [
    process.execPath,
    fileURLToPath(new URL('play.js', import.meta.url)),
    scratch,
    fast ? 'fast' : 'full'
  ]
  let counts = ''
  const machine = ['bash', `${CLONE}/test/interop/chart/machine.sh`, CLONE, scratch]
  const { code, stderr } = await run('unshare', [...NAMESPACES, ...machine, ...program], {
    env: { KAFKAJS_NO_PARTITIONER_WARNING: '1' },
    limitMs: 900_000,
    onLine(line) {
      if (line.startsWith('{"passed"')) counts = line
      else console.log(line)
    }
  })
  if (code === CANNOT_MOUNT) return checks.skip('the scenes', missingTool('mounts'))
  if (counts === '') return checks.fail('the scenes run to their end', stderr)
  for (const key of ['passed', 'failed', 'skipped'] as const) checks[key] += JSON.parse(counts)[key]
}
