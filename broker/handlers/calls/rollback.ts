// One broker's part of `moldau cluster can-roll-back`.

import { jsonBytes } from '../../../protocol/calls/json.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isRelease, type RollbackFinding } from '../../features/rollback/releases.ts'
import type { CallCheck, CallHandler, Part, Situation } from './call.ts'
import { measuresOf } from './reports.ts'

export const onRollback: CallHandler<'rollbackTo'> = {
  permissions: ['describe', 'describeConfigs'],
  audit: null,
  handle,
  visible
}

async function handle(target: string, { services }: Situation): Promise<Part> {
  if (!isRelease(target)) return { measures: [measuresOf(services)] }
  const { rollbackFindings } = await import('../../features/rollback/rules.ts')
  const { metadata, config, clusterId, groups, shareState, controller } = services
  const listed = groups.listGroups({ statesFilter: [], typesFilter: ['share'] })
  const { groups: all } = groups.listGroups({ statesFilter: [], typesFilter: [] })
  const facts = {
    image: metadata.image,
    config,
    clusterId,
    kraftVersion: controller.metadataLog.kraftVersion,
    queues: listed.errorCode === ErrorCode.NONE ? listed.groups.map(each => each.groupId) : null,
    idleGroups: all.filter(each => groups.idleTopicsOf(each.groupId).size > 0).length,
    pagedQueues: shareState.coordinator.pagedGroups(),
    awaitsSnapshot: controller.metadataLog.awaitsSnapshot
  }
  return responseWith(rollbackFindings(facts, target))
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
