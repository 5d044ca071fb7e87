// Rehearses a release: `npm run release` publishes a prerelease and then the release from a copy of this clone to a registry
// on loopback. Empty projects then install the packages by name.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '../../../broker/version.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import { clientVersionOf, releaseOf } from '../../../scripts/release/version.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { TestProgram } from '../../harness/processes.ts'
import { projectFiles } from '../../harness/project.ts'
import { missingTool } from '../../missing-tools.ts'
import { LIMIT, Project } from '../drop-in/project.ts'
import { NEST, repository } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { succeed } from '../mended/tools.ts'
import { EXPECTED, PROGRAMS } from './programs.ts'
import { type Registry, startRegistry } from './registry.ts'

const RELEASE = releaseOf(VERSION)
const PRERELEASE = `${RELEASE}-rc.1`
/** The domain is reserved for tests, and nothing connects to it. */
const REPOSITORY = 'https://git.test/owner/moldau'
const IMAGE = 'images.test/owner/moldau'

export const publishing: Suite = {
  name: 'publishing',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    if (which('helm') === undefined) return checks.skip('the release', missingTool('helm'))
    const registry = await startRegistry(scratch)
    try {
      if (await checkReleases(registry, checks)) await checkInstallations(registry, checks)
    } finally {
      registry.stop()
    }
  }
}

async function checkReleases(registry: Registry, checks: Checks): Promise<boolean> {
  const clone = temporaryDirectory()
  for (const path of [...projectFiles(), '.gitignore']) cpSync(join(repository, path), join(clone, path))
  cpSync(join(repository, 'node_modules'), join(clone, 'node_modules'), { recursive: true, verbatimSymlinks: true })
  const release = (version: string, image = IMAGE) => {
    const flags = ['--repository', REPOSITORY, '--image', image, '--publish', registry.url]
    return run('npm', ['run', 'release', '--', `v${version}`, ...flags], { cwd: clone, env: registry.env, ...LIMIT })
  }
  const publish = async (version: string, tag: string): Promise<void> => {
    const { code, stdout, stderr } = await release(version)
    assert.equal(code, 0, stdout + stderr)
    await checkPublished(registry, 'moldau', tag, version)
    await checkPublished(registry, 'moldau-kafkajs', tag, clientVersionOf(version))
    await checkChart(join(clone, `.work/release/chart/moldau-${version}.tgz`), version)
  }
  await checks.check('a prerelease has its own version in both packages', () => publish(PRERELEASE, 'next'), LIMIT)
  const isPublished = await checks.check('the release is published', () => publish(RELEASE, 'latest'), LIMIT)
  const repeat = async (): Promise<void> => {
    const same = await release(RELEASE)
    assert.equal(same.code, 0, same.stderr)
    assert.equal(same.stdout.match(/is already published$/gm)?.length, 2)
    const other = await release(RELEASE, `${IMAGE}-other`)
    assert.equal(other.code, 1)
    assert.match(other.stderr, /is already published, with other contents/)
  }
  await checks.check('a release can be repeated, but not with other contents', repeat, LIMIT)
  return isPublished
}

async function checkPublished({ url }: Registry, name: string, tag: string, version: string): Promise<void> {
  const manifest = (await (await fetch(`${url}${name}/${tag}`)).json()) as { version: string; repository: object }
  assert.equal(manifest.version, version)
  assert.deepEqual(manifest.repository, { type: 'git', url: `git+${REPOSITORY}.git` })
}

async function checkChart(file: string, version: string): Promise<void> {
  const images = (await succeed('.', 'helm', ['template', file])).match(/(?<=^ +image: ").+(?=")/gm)
  assert.deepEqual([...new Set(images)], [`${IMAGE}:${version}`])
  assert.match(await succeed('.', 'tar', ['-tf', file]), /^moldau\/LICENSE$/m)
}

async function checkInstallations({ env }: Registry, checks: Checks): Promise<void> {
  const empty = new Project({}, env)
  const cluster = new TestProgram(['npx', 'moldau', 'dev'], { cwd: empty.folder, env: { ...process.env, ...env } })
  let bootstrap = ''
  const runs = async (project: Project, file: string, ...flags: string[]): Promise<void> =>
    assert.equal(await project.node([...flags, file, bootstrap, file]), EXPECTED)

  const dev = async (): Promise<void> => {
    bootstrap = (await cluster.prints(/is ready: 3 brokers on (\S+)/))[1]!
    const moldau = (...words: string[]) => empty.run('npx', ['moldau', ...words], { MOLDAU_BOOTSTRAP: bootstrap })
    assert.equal(await moldau('--version'), `${RELEASE}\n`)
    await moldau('topic', 'create', 'orders', '--partitions', '1', '--replicas', '3')
    const options = { cwd: empty.folder, env: { ...env, MOLDAU_BOOTSTRAP: bootstrap }, input: 'a\nb\nc\nd\ne\n' }
    assert.equal((await run('npx', ['moldau', 'produce', 'orders'], options)).code, 0)
    assert.equal(await moldau('consume', 'orders', '--from', '3', '--to', 'end'), 'd\ne\n')
  }
  const register = async (): Promise<void> => {
    const project = new Project(PROGRAMS, env)
    await project.run('npm', ['install', 'moldau', 'kafkajs'])
    await runs(project, 'plain.mjs', '--import', 'moldau/register')
    checkNotice(join(project.folder, 'node_modules/moldau'))
  }
  const alias = async (): Promise<void> => {
    const project = new Project(PROGRAMS, env)
    await project.run('npm', ['install', 'kafkajs@npm:moldau-kafkajs', ...NEST])
    await runs(project, 'nest.mjs')
  }
  try {
    if (!(await checks.check('npx moldau dev runs the main job', dev, LIMIT))) return
    await checks.check('moldau/register runs the main job, and the package has its notices', register, LIMIT)
    await checks.check('the client package runs the main job as kafkajs under NestJS', alias, LIMIT)
  } finally {
    cluster.child.stdin?.end('quit\n')
    await cluster.ended
  }
}

/** The bundler names the path of each CommonJS module in its output, which is independent of the recorded inputs. */
function checkNotice(folder: string): void {
  const bin = join(folder, 'build/bin')
  const code = readdirSync(bin).map(name => readFileSync(join(bin, name), 'utf8'))
  const named: string[] = code.join().match(/(?<="\.\.\/node_modules\/)(@[\w-]+\/)?[\w-]+(?=\/[\w./-]+"\()/g) ?? []
  assert.ok(named.includes('pino'))
  const notice = readFileSync(join(folder, 'NOTICE'), 'utf8')
  const missing = [...named, 'preact', 'uplot'].filter(name => !notice.includes(`== ${name} `))
  assert.deepEqual(missing, [])
}
