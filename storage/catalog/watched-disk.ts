// Watches the free space of a log directory, using the catalog's settings, and reports changes to the logger.
import { DiskSpace } from '../files/disk-space.ts'
import type { ReserveFile } from '../files/reserve-file.ts'
import type { CatalogOptions } from './catalog-options.ts'

export function watchedDisk(
  { files, clock, settings, onEvent }: Pick<CatalogOptions, 'files' | 'clock' | 'settings' | 'onEvent'>,
  directory: string,
  reserveFile: ReserveFile | null
): DiskSpace {
  return new DiskSpace({
    files,
    directory,
    clock,
    reserveFile,
    reserveBytes: () => (settings.diskReserveBytes < 0 ? null : settings.diskReserveBytes),
    onFilling: usage => onEvent('warn', 'disk-filling', { directory, ...usage }),
    onChange: (isLow, usage) =>
      onEvent(isLow ? 'error' : 'info', isLow ? 'disk-low' : 'disk-recovered', { directory, ...usage })
  })
}
