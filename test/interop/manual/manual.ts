// Runs the commands of the README and the manual as they are printed, in Linux namespaces. The README and the building guides
// share one directory and one broker's data, as for someone who reads them in order. Each other page has its own.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool, notBuilt } from '../../missing-tools.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { readingOrder } from './blocks.ts'
import { checkInstallation } from './project.ts'
import { SCENES } from './scenes.ts'

const LONG = { limitMs: 600_000 }
const PLAY = fileURLToPath(new URL('play.ts', import.meta.url))
const HOSTS = ['127.0.0.1 localhost', ...[1, 2, 3].map(id => `127.0.0.1${id} kafka-${id}`)]
const UNSHARE = ['--map-root-user', '--mount', '--net', '--pid', '--fork', '--mount-proc', '--kill-child']
/** Runs its arguments after the first, which is the file with the host names. */
const INSIDE = ['sh', '-c', 'ip link set lo up && mount --bind "$0" /etc/hosts && "$@"']

function inside(scratch: string, ...words: string[]) {
  const hosts = join(scratch, 'hosts')
  writeFileSync(hosts, `${HOSTS.join('\n')}\n`)
  return run('unshare', [...UNSHARE, ...INSIDE, hosts, ...words], LONG)
}

/** Reports a skipped check otherwise. */
async function hasNamespaces(scratch: string, checks: Checks): Promise<boolean> {
  const missing = ['unshare', 'ip', 'bash', 'curl'].filter(each => which(each) === undefined)
  if (missing.length === 0 && (await inside(scratch, 'true')).code !== 0) missing.push('namespaces')
  if (missing.length > 0) checks.skip('pages', missingTool(missing))
  return missing.length === 0
}

/** Reports a skipped check otherwise. */
function isPlayable(page: string, checks: Checks): boolean {
  const { needs, tools = [] } = SCENES[page]!
  const absent = tools.filter(each => which(each) === undefined)
  const isBuilt = needs === undefined || existsSync(needs)
  if (absent.length > 0) checks.skip(page, missingTool(absent))
  else if (!isBuilt) checks.skip(page, notBuilt('guide-clients'))
  return absent.length === 0 && isBuilt
}

async function checkPages(name: string, pages: readonly string[], scratch: string, checks: Checks): Promise<void> {
  const playable = pages.filter(page => isPlayable(page, checks))
  if (playable.length === 0) return
  const play = async (): Promise<void> => {
    const directory = join(scratch, name.replace(/\W/g, '-'))
    mkdirSync(directory)
    const { code, stderr } = await inside(scratch, process.execPath, PLAY, directory, ...playable)
    assert.ok(code === 0, stderr)
  }
  await checks.check(`the commands of ${name} work as printed`, play, LONG)
}

export const readme: Suite = {
  name: 'readme',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind === 'moldau' && (await hasNamespaces(scratch, checks)))
      await checkPages('README.md', ['README.md'], scratch, checks)
  }
}

export const manual: Suite = {
  name: 'manual',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    await checkInstallation(scratch, checks)
    if (!(await hasNamespaces(scratch, checks))) return
    const inOrder = readingOrder().filter(page => page in SCENES)
    await checkPages('the guides in reading order', inOrder, scratch, checks)
    for (const page of Object.keys(SCENES).filter(each => !inOrder.includes(each)))
      await checkPages(page, [page], scratch, checks)
  }
}
