// Uses two Python clients in the versions that Debian contains, with the system's python3. kafka-python 2.0.2 uses old
// versions of the protocol, and confluent-kafka 1.7 contains librdkafka 2.0. The Python programs are beside this file.
// For every check, they print `pass NAME` or `fail NAME: why`.
import { resolve } from 'node:path'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'

export const python: Suite = {
  name: 'python',
  settings: { 'group.initial.rebalance.delay.ms': '0', 'num.partitions': '2' },
  async run(target, checks) {
    await checkProgram('kafka-python', 'kafka', 'kafka_python.py', target, checks)
    await checkProgram('confluent-kafka', 'confluent_kafka', 'confluent.py', target, checks)
  }
}

async function checkProgram(name: string, module: string, file: string, target: Target, checks: Checks): Promise<void> {
  const interpreter = which('/usr/bin/python3')
  if (interpreter === undefined) return checks.skip(name, missingTool('python3'))
  const probe = await run(interpreter, ['-c', `import ${module}`])
  if (probe.code !== 0) return checks.skip(name, missingTool(`python-${module}`))
  const program = resolve('test/interop/programs', file)
  let ended = false
  const onLine = (line: string): void => {
    const [, word, check = '', why] = /^(pass|fail|end)(?: ([^:]*))?(?:: (.*))?$/.exec(line) ?? []
    if (word === 'pass') checks.pass(`${name}: ${check}`)
    if (word === 'fail') checks.fail(`${name}: ${check}`, why?.replaceAll('\\n', '\n') ?? '')
    if (word === 'end') ended = true
  }
  const outcome = await run(interpreter, [program, target.bootstrap, target.tag], { limitMs: 180_000, onLine })
  if (!ended) checks.fail(`${name}: runs to its end`, `status ${outcome.code}\n${outcome.stderr.slice(-3000)}`)
}
