// Builds the image with podman, and runs it alone and from the compose files. The checks are in the scripts beside this
// file, which need root. No image is pulled, and the containers have no way out of their network namespace.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { cache, FOR_DOWNLOADS, repository } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { installed } from '../mended/tools.ts'
import { checkDeploymentFiles } from './deployment-files.ts'

const TOOLS = ['podman', 'podman-compose', 'runc', 'debootstrap', 'iptables', 'ip', 'unshare', 'curl']
export const NAMESPACES = ['--mount', '--pid', '--fork', '--mount-proc', '--kill-child']
/** The file that keeps Debian between runs. */
export const BASE_OF_IMAGE = join(cache, 'debian-bookworm.tar')

export const container: Suite = {
  name: 'container',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    await checkDeploymentFiles(repository, scratch, checks)
    const missing = TOOLS.filter(each => which(each) === undefined)
    if (missing.length > 0) return checks.skip('the image', missingTool(missing))
    if (process.getuid?.() !== 0) return checks.skip('the image', missingTool('root'))
    const { code, stderr } = await run('unshare', [...NAMESPACES, '--net', 'true'])
    if (code !== 0) return checks.skip('the image', missingTool('namespaces', stderr.trim()))
    await runScript('image.sh', NAMESPACES, [scratch, BASE_OF_IMAGE, await nodeOfImage(repository)], checks)
    for (const name of ['entry.sh', 'compose.sh'].filter(each => checks.wants(each))) {
      if (existsSync(join(scratch, 'moldau.tar'))) await runScript(name, [...NAMESPACES, '--net'], [scratch], checks)
      else checks.skip(name, missingTool('containers', 'there is no image'))
    }
  }
}

/** The program Node.js, in the major version that the checkout's Dockerfile names. */
export async function nodeOfImage(checkout: string): Promise<string> {
  const [, major] = /^FROM node:(\d+)/m.exec(readFileSync(join(checkout, 'Dockerfile'), 'utf8'))!
  const nodePackage = `node-linux-${process.arch}`
  return join(await installed('node', `${nodePackage}@${major}`), nodePackage, 'bin/node')
}

async function runScript(name: string, namespaces: string[], args: string[], checks: Checks): Promise<void> {
  const failedBefore = checks.failed
  const onLine = (line: string): void => {
    const [, verdict, text = ''] = /^(ok|not ok|skip) (.*)$/.exec(line) ?? []
    if (verdict === 'ok') checks.pass(text)
    else if (verdict === 'not ok') checks.fail(text.replace(/:.*/, ''), text)
    else if (verdict === 'skip') checks.skip(name, missingTool('containers', text))
  }
  const words = [...namespaces, 'bash', join(repository, 'test/interop/container', name), repository, ...args]
  const { code, stderr } = await run('unshare', words, { env: FOR_DOWNLOADS, limitMs: 1_200_000, onLine })
  if (code !== 0 && checks.failed === failedBefore) checks.fail(`${name} runs to its end`, stderr.slice(-4000))
}
