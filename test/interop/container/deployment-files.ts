// Checks the files that other programs read when moldau is installed: the Dockerfile, and the systemd unit in
// docs/running/machines.md.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import type { Checks } from '../frame/suite.ts'

/** `clone` is the root of the repository, and `scratch` an empty folder. */
export async function checkDeploymentFiles(clone: string, scratch: string, checks: Checks): Promise<void> {
  const check = async (name: string, program: string, ...args: string[]): Promise<void> => {
    if (which(program) === undefined) return checks.skip(name, missingTool(program))
    await checks.check(name, async () => {
      const { code, stdout, stderr } = await run(program, args)
      if (code !== 0) throw new Error(stdout + stderr)
    })
  }
  await check('hadolint accepts the Dockerfile', 'hadolint', join(clone, 'Dockerfile'))
  const page = readFileSync(join(clone, 'docs/running/machines.md'), 'utf8')
  const [, unit = ''] = /```\n(\[Unit\]\n[^`]*)```/.exec(page) ?? []
  const file = join(scratch, 'moldau.service')
  // systemd refuses a unit whose program is not installed.
  writeFileSync(file, unit.replace('/usr/bin/moldau', process.execPath))
  await check('systemd accepts the unit in the manual', 'systemd-analyze', 'verify', file)
}
