// The `admin-change` lines of brokers in this process.
import { AuditLog } from '../../../broker/audit/audit-log.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { testLogger } from '../../harness/brokers.ts'

export type Line = Readonly<Record<string, unknown>>

/** Returns a function that returns the lines since its last call. */
export function changesIn(lines: Line[]): () => Line[] {
  return () => lines.splice(0).filter(each => each.msg === 'admin-change')
}

/** For nodes of the test kit, whose own loggers write to standard error. */
export function changesOf(nodes: readonly Services[]): () => Line[] {
  const lines: Line[] = []
  for (const { audit, clock, nodeId } of nodes) {
    const log = new AuditLog(testLogger(lines).child({ nodeId }), clock)
    audit.write = (...all) => log.write(...all)
  }
  return changesIn(lines)
}
