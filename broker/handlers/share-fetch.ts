// ShareFetch.
import { ErrorCode } from '../../protocol/errors.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import { handler } from './handler.ts'

export const onShareFetch = handler(shareFetch, () => ({ errorCode: ErrorCode.UNSUPPORTED_VERSION }))
