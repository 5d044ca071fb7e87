// Reports a failed log directory to the controller. If the controller does not record the failure within
// log.dir.failure.timeout.ms, the broker shuts down, because otherwise no other broker would take over the offline
// partitions.
import { MoldauError } from '../../protocol/failure.ts'
import type { Registration } from '../controller/registration.ts'
import type { Services } from '../handlers/base/services.ts'

export function reportFailedDirectories(
  { nodeId, catalog, metadata, config, clock }: Services,
  registration: Registration,
  onFatal: (reason: MoldauError) => void
): void {
  catalog.onFailure(({ directory, directoryId }) => {
    registration.reportNow()
    const limitMs = config.get('log.dir.failure.timeout.ms')
    clock.after(limitMs, () => {
      const self = metadata.image.brokers.get(nodeId)
      if (registration.isStopping || self?.fenced !== false || !self.logDirs.includes(directoryId)) return
      const why = `no controller has recorded its failure within ${limitMs} ms (log.dir.failure.timeout.ms)`
      onFatal(new MoldauError('ERR_STORAGE', `log directory ${directory}: ${why}`))
    })
  })
}
