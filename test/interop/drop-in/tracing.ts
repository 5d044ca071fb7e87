// Each tracer reports the same spans and writes the same headers as with stock kafkajs, and queue() continues its traces.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { installed } from '../mended/tools.ts'
import { LIMIT, Project } from './project.ts'
import { runService, runTraced, serviceFiles, type Traced } from './traced-service.ts'
import { TRACERS, type Tracer } from './tracers.ts'

export const tracing: Suite = {
  name: 'tracing',
  settings: {
    'group.initial.rebalance.delay.ms': '0',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1'
  },
  async run(target, checks) {
    const tracers = target.fast ? { OpenTelemetry: TRACERS.OpenTelemetry } : TRACERS
    for (const [name, tracer] of Object.entries(tracers)) await checkTracer(name, tracer, target, checks)
  }
}

async function tracedProject(tracer: Tracer, client: string): Promise<Project> {
  const modules = await installed('tracer', tracer.packages.join(' '))
  const project = new Project(serviceFiles(tracer, client))
  for (const name of tracer.packages.map(each => each.replace(/@[\d.]+$/, ''))) project.link(name, join(modules, name))
  return project
}

export async function summaryOfStock(
  tracer: Tracer,
  start: 'require' | 'import',
  bootstrap: string
): Promise<string[]> {
  const project = (await tracedProject(tracer, 'kafkajs')).withMoldauAndStock()
  const { summary } = await runService(project, start, bootstrap, 'None')
  // Two runs without instrumentation would be equal too.
  for (const line of [
    `^record one: ${tracer.header} /one/`,
    '^/one/.+/.+/handle one ok',
    '^/several/[^/]+/[^/]+ failed'
  ])
    assert.match(summary.join('\n'), new RegExp(line, 'm'))
  return summary
}

function registered(tracer: Tracer, start: 'require' | 'import'): Record<string, () => Promise<Project>> {
  const preloading = (client: string, modules: string[]) => async () => {
    const project = (await tracedProject(tracer, client)).withMoldauAndStock()
    project.launcher = [process.execPath, ...modules.map(each => `--${start}=${each}`)]
    return project
  }
  const setUp = start === 'require' ? './tracer.cjs' : './preload.mjs'
  return {
    'moldau/register before the tracer': preloading('kafkajs', ['moldau/register']),
    'moldau/register after the tracer': preloading('kafkajs', [setUp, 'moldau/register']),
    'moldau/register with moldau/kafkajs': preloading('moldau/kafkajs', ['moldau/register'])
  }
}

async function checkTracer(name: string, tracer: Tracer, { bootstrap, fast }: Target, checks: Checks): Promise<void> {
  const projects = {
    'moldau/kafkajs': async () => (await tracedProject(tracer, 'moldau/kafkajs')).withMoldauAndStock(),
    "the client package in npm's layout": async () =>
      (await tracedProject(tracer, 'kafkajs')).withClientPackage('kafkajs'),
    "the client package in pnpm's layout": async () =>
      (await tracedProject(tracer, 'kafkajs')).withClientPackage('moldau-kafkajs')
  }
  for (const start of fast ? (['require'] as const) : (['require', 'import'] as const)) {
    let expected: string[] | undefined
    for (const [client, create] of Object.entries({ ...projects, ...registered(tracer, start) })) {
      const compare = async (): Promise<void> => {
        expected ??= await summaryOfStock(tracer, start, bootstrap)
        assert.deepEqual((await runService(await create(), start, bootstrap, 'LZ4')).summary, expected)
      }
      await checks.check(`${name}, ${start}: ${client}`, compare, LIMIT)
    }
  }
  const withQueue = async (): Promise<void> => {
    const project = await projects['moldau/kafkajs']()
    await checkQueue(project, await runService(project, 'require', bootstrap, 'LZ4'), bootstrap)
  }
  await checks.check(`${name}: a handler of queue() continues the trace of the send`, withQueue, LIMIT)
}

async function checkQueue(project: Project, sent: Traced, bootstrap: string): Promise<void> {
  const [, spans] = await runTraced(project, ['worker.cjs', bootstrap, sent.topic])
  const byId = new Map([...sent.spans, ...spans].map(span => [span.id as string | undefined, span]))
  const deliveries = spans.filter(span => span.name === 'job').map(span => byId.get(span.parent))
  const outcomes = deliveries.map(delivery => {
    const send = byId.get(delivery?.parent)
    return `${byId.get(send?.parent)?.name} ${delivery?.details['moldau.delivery.count']} ${delivery?.failed}`
  })
  assert.deepEqual(outcomes.sort(), ['several 1 false', 'several 1 true', 'several 2 false'])
}
