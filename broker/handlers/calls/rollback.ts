// One broker's part of `moldau cluster can-roll-back`.

import { jsonBytes } from '../../../protocol/calls/json.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import type { RollbackFinding } from '../../features/rollback/releases.ts'
import type { CallCheck, CallHandler, Part, Situation } from './call.ts'
import { measuresOf } from './reports.ts'

export const onRollback: CallHandler<'rollbackTo'> = {
  permissions: ['describe', 'describeConfigs'],
  audit: null,
  handle,
  visible
}

async function handle(target: string, { services }: Situation): Promise<Part> {
  if (target !== PREVIOUS_RELEASE) return { measures: [measuresOf(services)] }
  const { rollbackFindings } = await import('../../features/rollback/rules.ts')
  const { metadata, config, controller } = services
  const facts = { image: metadata.image, config, kraftVersion: controller.metadataLog.kraftVersion }
  return responseWith(rollbackFindings(facts))
}

/** A finding about a hidden topic or group loses its details, but still makes the rollback unsafe. */
function visible({ rollbackResponse }: Part, check: CallCheck): Part {
  const json = rollbackResponse?.[0]?.findings
  if (json === undefined) return {}
  const redacted = (finding: RollbackFinding): RollbackFinding => {
    const { subject, level } = finding
    if (subject === undefined || check.has(subject.kind, subject.name)) return finding
    const text = `a ${subject.kind} that you are not authorized to describe needs a change`
    return { level, text, advice: `repeat the check with Describe on all ${subject.kind}s` }
  }
  return responseWith(JSON.parse(json.toString()).map(redacted))
}

function responseWith(findings: readonly RollbackFinding[]): Part {
  return { rollbackResponse: [{ findings: jsonBytes(findings) }] }
}
