// Runs the same scenarios on the last release and on this version, and fails if a result differs without being listed.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { missingTool } from '../../missing-tools.ts'
import { NEWEST_RELEASE, repository } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { Build, commandOf, EARLIER, LATER } from './builds.ts'
import { INTENDED } from './intended.ts'
import { finish, PROGRAMS, type Stage } from './programs.ts'
import { differences, normalised, parsed, timeOf } from './results.ts'
import { SCENARIOS } from './scenarios.ts'

const LIMIT = { limitMs: 180_000 }
const IS_USUAL_PAIR = EARLIER === NEWEST_RELEASE && LATER === repository

export const lastRelease: Suite = {
  name: 'last-release',
  settings: {},
  unhealthy: 'the results of doctor are compared instead',
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
    if (![EARLIER, LATER].every(each => existsSync(commandOf(each))))
      return checks.skip('all', missingTool('releases', '--build compiles them in a clone with its history'))
    const builds = await Promise.all([
      Build.start(EARLIER, join(scratch, 'earlier')),
      Build.start(LATER, join(scratch, 'later'))
    ])
    await compare(builds, scratch, checks).finally(() => Promise.all(builds.map(each => each.stop())))
  }
}

async function compare(builds: readonly Build[], scratch: string, checks: Checks): Promise<void> {
  const intended = IS_USUAL_PAIR ? INTENDED : []
  const found: string[] = []
  const expectSame = async (name: string, steps: readonly string[]): Promise<void> => {
    const [earlier = [], later = []] = await Promise.all(builds.map(build => play(build, name, steps)))
    const results = steps.map((step, index) => ({ step, earlier: earlier[index], later: later[index] }))
    writeFileSync(join(scratch, `${name}.json`), JSON.stringify(results, null, 1))
    const lines = results.flatMap(each =>
      differences(each.earlier, each.later).map(line => `${name} > ${each.step.split(' < ')[0]} > ${line}`)
    )
    found.push(...lines)
    const unlisted = lines.filter(line => !intended.some(each => each.lines.test(line)))
    expectNone(unlisted, 'not listed in test/interop/last-release/intended.ts')
  }
  for (const [name, steps] of Object.entries(SCENARIOS)) await checks.check(name, () => expectSame(name, steps), LIMIT)
  if (!Object.keys(SCENARIOS).every(name => checks.wants(name))) return
  await checks.check('each listed difference occurs', async () => {
    const unused = intended.filter(each => !found.some(line => each.lines.test(line)))
    expectNone(
      unused.map(each => `${each.lines}`),
      'no difference matches'
    )
  })
}

/** Without a stack, which says nothing here. */
function expectNone(lines: readonly string[], title: string): void {
  if (lines.length > 0) throw Object.assign(new Error(title), { stack: [`${title}:`, ...lines].join('\n') })
}

async function play(build: Build, topic: string, steps: readonly string[]): Promise<unknown[]> {
  const stage: Stage = { build, topic, endings: [] }
  const results: unknown[] = []
  try {
    for (const step of steps) results.push(normalised(await resultOf(stage, withTimes(step))))
  } finally {
    await finish(stage)
  }
  return results
}

function withTimes(step: string): string {
  return step
    .replace(/\bT\+(\d+)/g, (_, minute) => new Date(timeOf(Number(minute))).toISOString())
    .replace(/\bMS\+(\d+)/g, (_, minute) => `${timeOf(Number(minute))}`)
}

async function resultOf(stage: Stage, step: string): Promise<unknown> {
  if (!step.includes(' ')) return await PROGRAMS[step]!(stage)
  if (/^[A-Z]/.test(step)) {
    const [method = '', path = '', body] = step.split(' ')
    const content = body === undefined ? {} : { headers: { 'content-type': 'application/json' }, body }
    const response = await fetch(`${stage.build.url}${path}`, { method, ...content })
    return { status: response.status, body: parsed(await response.text()) }
  }
  const [line = '', input] = step.split(' < ')
  const { code, stdout, stderr } = await stage.build.command(line, input)
  // The words on standard error are for people, but a lost or a new warning matters.
  return { code, stdout: parsed(stdout), stderrLines: stderr.split('\n').length - 1 }
}
