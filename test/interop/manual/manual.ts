// Runs the commands of the README and the manual as they are printed, each page in Linux namespaces of its own.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool, notBuilt } from '../../missing-tools.ts'
import type { Suite } from '../frame/suite.ts'
import { checkInstallation } from './project.ts'
import { SCENES } from './scenes.ts'

const LONG = { limitMs: 600_000 }
const PLAY = fileURLToPath(new URL('play.js', import.meta.url))
const HOSTS = ['127.0.0.1 localhost', ...[1, 2, 3].map(id => `127.0.0.1${id} kafka-${id}`)]
const UNSHARE = ['--map-root-user', '--mount', '--net', '--pid', '--fork', '--mount-proc', '--kill-child']
/** Runs its arguments after the first, which is the file with the host names. */
const INSIDE = ['sh', '-c', 'ip link set lo up && mount --bind "$0" /etc/hosts && "$@"']

export const manual: Suite = {
  name: 'manual',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    await checkInstallation(scratch, checks)
    const missing = ['unshare', 'ip', 'bash', 'curl'].filter(each => which(each) === undefined)
    if (missing.length > 0) return checks.skip('pages', missingTool(missing))
    const hosts = join(scratch, 'hosts')
    writeFileSync(hosts, `${HOSTS.join('\n')}\n`)
    const inside = (...words: string[]) => run('unshare', [...UNSHARE, ...INSIDE, hosts, ...words], LONG)
    if ((await inside('true')).code !== 0) return checks.skip('pages', missingTool('namespaces'))
    for (const [page, { needs, tools = [] }] of Object.entries(SCENES)) {
      const absent = tools.filter(each => which(each) === undefined)
      if (absent.length > 0) {
        checks.skip(page, missingTool(absent))
        continue
      }
      if (needs !== undefined && !existsSync(needs)) {
        checks.skip(page, notBuilt('guide-clients'))
        continue
      }
      const play = async (): Promise<void> => {
        const directory = join(scratch, page.replace(/\W/g, '-'))
        mkdirSync(directory)
        const { code, stderr } = await inside(process.execPath, PLAY, page, directory)
        assert.ok(code === 0, stderr)
      }
      await checks.check(`the commands of ${page} work as printed`, play, LONG)
    }
  }
}
