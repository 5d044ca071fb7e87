// Runs container/entry, the program of the container image, in Linux namespaces of its own. Checks which addresses
// clients inside and outside of the container get, who owns the volume, how signals are handled, the start scripts of
// other images as Testcontainers uses them, and the first voters. The checks are in container.sh, which needs root.
import { fileURLToPath } from 'node:url'
import { run, which } from '../../../scripts/kafka/process.ts'
import type { Suite } from '../frame/suite.ts'
import { checkDeploymentFiles } from './deployment-files.ts'

const CLONE = fileURLToPath(new URL('../../../..', import.meta.url)).replace(/\/$/, '')
const CANNOT_MOUNT = 3

export const container: Suite = {
  name: 'container',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    await checkDeploymentFiles(CLONE, scratch, checks)
    const missing = ['unshare', 'nsenter', 'setpriv', 'ip'].filter(each => which(each) === undefined)
    if (missing.length > 0) return checks.skip('all', `${missing.join(', ')}: not installed`)
    if (process.getuid?.() !== 0) return checks.skip('all', 'namespaces need root')
    const outcome = await run('bash', [`${CLONE}/test/interop/container/container.sh`, CLONE, scratch], {
      limitMs: 300_000
    })
    if (outcome.code === CANNOT_MOUNT) return checks.skip('all', 'this machine forbids mounts')
    for (const line of outcome.stdout.split('\n').filter(each => /^(not )?ok /.test(each))) {
      const [, failure] = /^not ok (.*)$/.exec(line) ?? []
      await checks.check(line.replace(/^(not )?ok |:.*$/g, ''), async () => {
        if (failure !== undefined) throw new Error(failure)
      })
    }
    if (outcome.stdout === '' || outcome.timedOut) checks.fail('container.sh runs to its end', outcome.stderr)
  }
}
