// Rehearses the first release with a copy of this clone and a registry on loopback. `npm run release` publishes a prerelease at
// a terminal, as the owner does, and then the release, as the workflow does. Empty projects then install the packages by name.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '../../../broker/version.ts'
import { launch, run, which } from '../../../scripts/kafka/process.ts'
import { clientVersionOf, releaseOf } from '../../../scripts/release/version.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { TestProgram } from '../../harness/processes.ts'
import { projectFiles } from '../../harness/project.ts'
import { missingTool } from '../../missing-tools.ts'
import { LIMIT, Project } from '../drop-in/project.ts'
import { NEST, repository } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { succeed } from '../mended/tools.ts'
import { EXPECTED, PROGRAMS, WITH_HTTP } from './programs.ts'
import { ONE_TIME_PASSWORD, type Registry, startRegistry } from './registry.ts'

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
    const missing = ['helm', 'script'].filter(tool => which(tool) === undefined)
    if (missing.length > 0) return checks.skip('the release', missingTool(missing))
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
  const options = { cwd: clone, env: registry.env, ...LIMIT }
  const release = (version: string, image = IMAGE) => run('npm', releaseWords(version, registry.url, image), options)
  const checkFiles = async (version: string, tag: string): Promise<void> => {
    await checkPublished(registry, 'moldau', tag, version)
    await checkPublished(registry, 'moldau-kafkajs', tag, clientVersionOf(version))
    await checkChart(join(clone, `.work/release/chart/moldau-${version}.tgz`), version)
  }
  const refuse = async (): Promise<void> => {
    const { code, stderr } = await release(PRERELEASE)
    assert.equal(code, 1)
    assert.match(stderr, /E401/)
    assert.equal((await fetch(`${registry.url}moldau`)).status, 404)
  }
  const prerelease = async (): Promise<void> => {
    await publishAtTerminal(registry, clone)
    await checkFiles(PRERELEASE, 'next')
  }
  const publish = async (): Promise<void> => {
    const { code, stdout, stderr } = await release(RELEASE)
    assert.equal(code, 0, stdout + stderr)
    await checkFiles(RELEASE, 'latest')
  }
  await checks.check('without a login, the release fails', refuse, LIMIT)
  await registry.logIn()
  await checks.check('a prerelease asks for the second factor, and has its own version', prerelease, LIMIT)
  const isPublished = await checks.check('the release is published', publish, LIMIT)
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

function releaseWords(version: string, url: string, image = IMAGE): string[] {
  return ['run', 'release', '--', `v${version}`, '--repository', REPOSITORY, '--image', image, '--publish', url]
}

/** `script` gives its command a terminal. npm asks once for each package. */
async function publishAtTerminal({ urlWithSecondFactor, env }: Registry, cwd: string): Promise<void> {
  const command = ['npm', ...releaseWords(PRERELEASE, urlWithSecondFactor)].join(' ')
  const terminal = launch('script', ['--quiet', '--return', '--command', command, '/dev/null'], { cwd, env })
  let output = ''
  let answers = 0
  terminal.stdout!.on('data', text => {
    output += text
    const questions = output.split('Enter OTP:').length - 1
    if (questions === answers) return
    answers = questions
    terminal.stdin!.write(`${ONE_TIME_PASSWORD}\n`)
  })
  const [code] = await once(terminal, 'close')
  assert.deepEqual({ code, answers }, { code: 0, answers: 2 }, output)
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
    await checks.check('npm update takes a fix of fastify and of its router', () => checkFixes(env), LIMIT)
  } finally {
    cluster.child.stdin?.end('quit\n')
    await cluster.ended
  }
}

/** Each fix is the installed package with a higher version, and prints a line when the broker loads it. */
async function checkFixes(env: Registry['env']): Promise<void> {
  const names = ['find-my-way', 'fastify']
  const project = new Project({ 'registry.mjs': WITH_HTTP }, env)
  await project.run('npm', ['install', 'moldau'])
  for (const name of names) {
    const fix = temporaryDirectory()
    cpSync(join(project.folder, 'node_modules', name), fix, { recursive: true })
    const { version, main, dependencies } = JSON.parse(readFileSync(join(fix, 'package.json'), 'utf8'))
    const manifest = { name, version: version.replace(/\..*/, '.999.0'), main, dependencies }
    writeFileSync(join(fix, 'package.json'), JSON.stringify(manifest))
    appendFileSync(join(fix, main), `\nconsole.log('fixed ${name}')\n`)
    await project.run('npm', ['publish', fix])
  }
  await project.run('npm', ['update', '--prefer-online', ...names])
  assert.equal(await project.node(['registry.mjs']), 'fixed find-my-way\nfixed fastify\n200\n')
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
