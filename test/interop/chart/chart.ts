// Tests the Helm chart. Helm installs it on a real Kubernetes with one node, which machine.sh confines. That needs root.
import { realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { BASE_OF_IMAGE, NAMESPACES, nodeOfImage } from '../container/container.ts'
import { FOR_DOWNLOADS, folderOf, NEWEST_RELEASE, RELEASES } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { unpacked } from '../systems/unpacked.ts'
import { succeeds } from './control-plane.ts'
import { CLONE } from './release.ts'
import { STORIES } from './stories.ts'
import { checkValues } from './values.ts'

const PROGRAMS = ['etcd', 'kubelet', 'kubectl', 'podman', 'debootstrap', 'runc', 'unshare', 'nsenter', 'ip']
const CANNOT_CONFINE = 3
const HERE = `${CLONE}/test/interop/chart`
const PREVIOUS = folderOf(RELEASES[NEWEST_RELEASE])

export const chart: Suite = {
  name: 'chart',
  settings: {},
  async run({ kind, scratch, fast }, checks) {
    if (kind !== 'moldau') return
    if (which('helm') === undefined) return checks.skip('all', missingTool('helm'))
    await checkValues(scratch, checks)
    const stories = Object.keys(STORIES).filter(name => checks.wants(name) && !(fast && name === 'separate'))
    if (stories.length === 0) return
    const missing = PROGRAMS.filter(each => which(each) === undefined)
    if (which(unpacked('containerd/usr/bin/containerd')) === undefined) missing.push('containerd')
    if (process.getuid?.() !== 0) missing.push('root')
    if (missing.length > 0) return checks.skip('the scenes', missingTool(missing))
    const words = [
      ...NAMESPACES,
      'bash',
      `${HERE}/images.sh`,
      CLONE,
      scratch,
      BASE_OF_IMAGE,
      await nodeOfImage(CLONE),
      CLONE,
      await nodeOfImage(PREVIOUS),
      PREVIOUS
    ]
    const output = await succeeds(run('unshare', words, { env: FOR_DOWNLOADS, limitMs: 1_200_000 }))
    const [, refusal] = /^skip (.*)/m.exec(output) ?? []
    if (refusal !== undefined) return checks.skip('the scenes', missingTool('containers', refusal))
    // Much of the time passes in waits, so two stories are played at once.
    const playRest = async (): Promise<void> => {
      while (stories.length > 0) await play(stories.shift()!, scratch, checks)
    }
    await Promise.all([playRest(), playRest()])
  }
}

async function play(story: string, scratch: string, checks: Checks): Promise<void> {
  const visible = [
    `clone=${CLONE}`,
    `node=${process.execPath}`,
    `cluster=${dirname(realpathSync(which('kubelet')!))}`,
    `helm=${dirname(realpathSync(which('helm')!))}`,
    `containerd=${unpacked('containerd')}`,
    `images.tar=${join(scratch, 'images.tar')}`,
    `previous=${PREVIOUS}`
  ]
  let counts = ''
  const { code, stderr } = await run('unshare', [...NAMESPACES, 'bash', `${HERE}/machine.sh`, story, ...visible], {
    limitMs: 1_800_000,
    onLine(line) {
      if (line.startsWith('{"passed"')) counts = line
      else console.log(line)
    }
  })
  if (code === CANNOT_CONFINE) return checks.skip(story, missingTool('namespaces', stderr.trim()))
  if (counts === '') return checks.fail(`${story}: the scenes run to their end`, stderr)
  for (const key of ['passed', 'failed', 'skipped'] as const) checks[key] += JSON.parse(counts)[key]
}
