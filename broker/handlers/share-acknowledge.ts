// ShareAcknowledge.
import { ErrorCode } from '../../protocol/errors.ts'
import { shareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { handler } from './handler.ts'

export const onShareAcknowledge = handler(shareAcknowledge, () => ({ errorCode: ErrorCode.UNSUPPORTED_VERSION }))
