// Unit tests that mock or spy on kafkajs still pass when the code under test uses this client. No client gets an address.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import type { Contents } from '../../harness/directories.ts'
import { notBuilt } from '../../missing-tools.ts'
import { repository, testRunners } from '../frame/cache.ts'
import type { Suite } from '../frame/suite.ts'
import { LIMIT, Project } from './project.ts'

const JEST = join(testRunners, 'node_modules/jest/bin/jest.js')

const ORDER = `async function order() {
  const producer = new Kafka({ brokers: [], logLevel: 0 }).producer({ idempotent: true })
  await producer.connect()
  return producer.send({ topic: 'orders', messages: [{ value: 'tea' }] })
}`
const PRODUCER = "({ connect: async () => {}, send: async () => 'mocked' })"
const FACTORY = `() => ({ Kafka: class { producer() { return ${PRODUCER} } } })`
const IS_MOCKED = "test('mocked', async () => expect(await require('./shop.js')()).toBe('mocked'))"
const SPY = "jest.spyOn(require('kafkajs').Kafka.prototype, 'producer')"

const JEST_TESTS = {
  'factory.test.js': `jest.mock('kafkajs', ${FACTORY})\n${IS_MOCKED}`,
  'partial.test.js': `jest.mock('kafkajs', () => ({ ...jest.requireActual('kafkajs'), Kafka: jest.fn(() => ({ producer: () => ${PRODUCER} })) }))
    ${IS_MOCKED}`,
  'automock.test.js': `jest.mock('kafkajs')
    require('kafkajs').Kafka.prototype.producer.mockReturnValue${PRODUCER}\n${IS_MOCKED}`,
  'early-spy.test.js': `${SPY}.mockReturnValue${PRODUCER}\n${IS_MOCKED}`,
  'late-spy.test.js': `const order = require('./shop.js')
    test('calls through', async () => {
      const spy = ${SPY}
      await expect(order()).rejects.toThrow(/brokers/)
      expect(spy.mock.calls).toEqual([[{ idempotent: true }]])
      spy.mockReturnValue${PRODUCER}
    })\n${IS_MOCKED}`
}
const CLASS_SPY = `require('./shop.js')
  jest.spyOn(require('kafkajs'), 'Kafka').mockImplementation(() => ({ producer: () => ${PRODUCER} }))\n${IS_MOCKED}`
const MAPPED = "test('alias', () => expect(require('kafkajs').CompressionCodecs[3]()).toHaveProperty('compress'))"

function shop(files: Contents, client = 'moldau/kafkajs'): Project {
  return new Project({
    'shop.js': `const { Kafka } = require('${client}')\nmodule.exports = ${ORDER}`,
    'shop.mjs': `import { Kafka } from '${client}'\nexport ${ORDER}`,
    ...files
  })
}

function jest(project: Project, ...flags: string[]): Promise<string> {
  const common = ['--runInBand', '--no-watchman', '--transform={}', `--cacheDirectory=${join(project.folder, 'cache')}`]
  return project.node(['--experimental-vm-modules', JEST, ...common, ...flags])
}

function lineOfGuide(call: string): string {
  const spans = readFileSync(join(repository, 'docs/building/testing.md'), 'utf8').split('`')
  return spans.find(each => each.startsWith(`${call}('moldau/kafkajs'`)) ?? assert.fail(`the guide has no ${call}`)
}

const asModule = (imports: string, call: string): string => `${imports}
${call}('kafkajs', ${FACTORY})
${lineOfGuide(call)}
test('mocked', async () => expect(await (await import('./shop.mjs')).order()).toBe('mocked'))`

const CORE = {
  'jest: factories, automock and spies': () =>
    jest(shop({ ...JEST_TESTS, 'class.test.js': CLASS_SPY }).withMoldauAndStock())
}

const OTHERS = {
  'jest: the same with the client package': () => jest(shop(JEST_TESTS, 'kafkajs').withClientPackage('kafkajs')),
  'jest: __mocks__/kafkajs.js': () =>
    jest(
      shop({
        __mocks__: { 'kafkajs.js': `module.exports = (${FACTORY})()` },
        'a.test.js': IS_MOCKED
      }).withMoldauAndStock()
    ),
  'jest: the name kafkajs is mapped to moldau/kafkajs': () =>
    jest(shop({ 'a.test.js': MAPPED }).withMoldauAndStock(), '--moduleNameMapper={"^kafkajs$":"moldau/kafkajs"}'),
  "jest with a second copy of kafkajs: the guide's line"() {
    const test = `${lineOfGuide('jest.mock')}\n${JEST_TESTS['factory.test.js']}`
    return jest(shop({ 'a.test.js': test, node_modules: { kafkajs: { 'index.js': '' } } }).link('moldau', repository))
  },
  "jest with ES modules: the guide's line"() {
    const test = asModule("import { jest } from '@jest/globals'", 'jest.unstable_mockModule')
    return jest(shop({ 'a.test.mjs': test }).withMoldauAndStock())
  },
  async 'jest: moldau/register warns, outside and inside of the tests'() {
    const project = shop({ 'a.test.js': "test('loads', () => { require('moldau/register') })" }).withMoldauAndStock()
    project.launcher = [process.execPath, '--redirect-warnings=warnings', '--require=moldau/register']
    await jest(project)
    assert.match(readFileSync(join(project.folder, 'warnings'), 'utf8'), /on Jest's tests.*of a test runner/s)
  },
  'vitest: moldau/register applies'() {
    const test = "import { Kafka } from 'kafkajs'\ntest('own', () => expect(Kafka.prototype.replay).toBeDefined())"
    const vitest = [join(testRunners, 'node_modules/vitest/vitest.mjs'), 'run', '--globals']
    return shop({ 'a.test.mjs': test }).withMoldauAndStock().node(vitest, { NODE_OPTIONS: '--import moldau/register' })
  },
  async 'vitest: moldau/register warns in the pool vmThreads, as a flag and as an import'() {
    const vitest = [join(testRunners, 'node_modules/vitest/vitest.mjs'), 'run', '--globals', '--pool=vmThreads']
    const project = shop({ 'a.test.mjs': "import 'moldau/register'\ntest('loads', () => {})" }).withMoldauAndStock()
    const options = { cwd: project.folder, env: { NODE_OPTIONS: '--import moldau/register' }, ...LIMIT }
    const { stderr } = await run(process.execPath, vitest, options)
    assert.match(stderr, /no effect in Vitest's pools.*of a test runner/s)
  },
  "vitest: the guide's line"() {
    const project = shop({ 'a.test.mjs': asModule("import { expect, test, vi } from 'vitest'", 'vi.mock') })
    project.withMoldauAndStock().link('vitest', join(testRunners, 'node_modules/vitest'))
    return project.node(['node_modules/vitest/vitest.mjs', 'run'])
  }
}

export const kafkajsMocks: Suite = {
  name: 'kafkajs-mocks',
  settings: {},
  async run({ fast }, checks) {
    if (!existsSync(JEST)) return checks.skip('all', notBuilt('test-runners'))
    for (const [name, body] of Object.entries(fast ? CORE : { ...CORE, ...OTHERS }))
      await checks.check(name, body, LIMIT)
  }
}
