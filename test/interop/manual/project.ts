// Installs moldau into an empty project in both ways that the manual names.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { FOR_DOWNLOADS } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Checks } from '../frame/suite.ts'
import { blocksOf, CLONE, commandsOf, pages } from './blocks.ts'

const LONG = { limitMs: 600_000 }
const USE = `import { startBroker } from 'moldau'; await import('kafkajs'); await (await startBroker()).stop()`

export async function checkInstallation(scratch: string, checks: Checks): Promise<void> {
  const { line } = blocksOf('docs/building/install.md')
    .flatMap(commandsOf)
    .find(each => each.line.startsWith('npm install'))!
  const [fromGit = '', fromFile = ''] = line.split('# or: ')
  const shell = async (folder: string, command: string): Promise<void> => {
    const cwd = join(scratch, folder)
    mkdirSync(cwd, { recursive: true })
    const env = {
      ...FOR_DOWNLOADS,
      URL: `file://${CLONE}`,
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false'
    }
    const { code, stdout, stderr } = await run('bash', ['--norc', '-ec', command], { cwd, env, ...LONG })
    assert.equal(code, 0, `${command}\n${stdout}${stderr}`)
  }
  const install = async (project: string, command: string): Promise<void> => {
    await shell(project, `echo {} > package.json; ${command}`)
    writeFileSync(join(scratch, project, 'use.mjs'), USE)
    await shell(project, 'node use.mjs; npx --no moldau random-uuid')
    assert.deepEqual(brokenLinks(join(scratch, project, 'node_modules/moldau')), [])
  }
  await checks.check(
    'a project installs the packed file, with the pages that its README links to',
    async () => {
      await shell('moldau', `cp '${await packedFile()}' .`)
      await install('from-file', fromFile)
    },
    LONG
  )
  const name = 'a project installs the last commit from a git URL'
  if (existsSync(join(CLONE, '.git'))) await checks.check(name, () => install('from-git', fromGit), LONG)
  else checks.skip(name, missingTool('git', 'this is not a clone'))
}

/** The links of the README and the manual that lead to no file of the package. */
function brokenLinks(root: string): string[] {
  return pages(root).flatMap(page => {
    const targets = [...readFileSync(join(root, page), 'utf8').matchAll(/\]\((?!\w+:)([^)#]+)/g)].map(each => each[1]!)
    return targets.filter(target => !existsSync(join(root, dirname(page), target))).map(target => `${page}: ${target}`)
  })
}
