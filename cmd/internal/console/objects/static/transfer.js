// Sends one file. The browser streams each slice from the disk, so no script holds the bytes.

const minPartSize = 8 << 20;
const maxParts = 10_000;
const retryMillis = [500, 2000, 5000];

/** A browser has six connections to a host, and pages need some. */
export const maxRequests = 4;

let requests = 0;
/** @type {((value?: unknown) => void)[]} */
const waiting = [];

/** The error of a request. Its status is 0 if there was no response. */
export class Refusal extends Error {
  /** @param {XMLHttpRequest} request */
  constructor({ status, response }) {
    const unexplained = { 0: "The connection failed, or the file has changed.", 413: "A proxy refuses requests of this size." }[status];
    super(response?.message ?? unexplained ?? `The server answered with status ${status}.`);
    this.status = status;
  }
}

/**
 * Makes one request when it is its turn. fetch cannot report the progress of a body.
 * @param {string} address
 * @param {Blob | URLSearchParams} body
 * @param {AbortSignal} signal
 * @param {(bytes: number) => void} onProgress
 * @returns {Promise<string>}
 */
async function sendOnce(address, body, signal, onProgress) {
  if (++requests > maxRequests) await new Promise((resolve) => waiting.push(resolve));
  const request = new XMLHttpRequest();
  // A form runs to its end. Otherwise nobody would know whether it has created an upload or an object.
  const abort = () => body instanceof Blob && request.abort();
  try {
    signal.throwIfAborted();
    signal.addEventListener("abort", abort);
    request.open(body instanceof Blob ? "PUT" : "POST", address);
    request.setRequestHeader("Accept", "application/json");
    request.responseType = "json";
    request.upload.onprogress = ({ loaded }) => onProgress(loaded);
    request.send(body);
    await new Promise((resolve) => (request.onloadend = resolve));
    if (request.status !== 200 || typeof request.response !== "string") throw new Refusal(request);
    return request.response;
  } finally {
    signal.removeEventListener("abort", abort);
    requests--;
    waiting.shift()?.();
  }
}

/** Repeats sendOnce after temporary errors. @type {typeof sendOnce} */
async function send(address, body, signal, onProgress) {
  for (let attempt = 0; ; attempt++) {
    try {
      return await sendOnce(address, body, signal, onProgress);
    } catch (error) {
      onProgress(0);
      const isTemporary = error instanceof Refusal && [0, 500, 502, 503, 504].includes(error.status);
      if (!isTemporary || signal.aborted || attempt === retryMillis.length) throw error;
      await new Promise((resolve) => setTimeout(resolve, retryMillis[attempt]));
    }
  }
}

export class Transfer {
  sent = 0;
  mayReplace = false;
  #upload = "";
  /** The parts that are stored, which a later run skips. @type {string[]} */
  #etags = [];

  /**
   * @param {string} bucket
   * @param {string} key
   * @param {Blob} file
   */
  constructor(bucket, key, file) {
    this.params = { bucket, key, type: file.type };
    this.file = file;
  }

  /** Sends what is not stored yet. @param {AbortSignal} signal */
  async run(signal) {
    if (this.file.size <= minPartSize) return this.#put(this.#address("upload"), this.file, signal);
    try {
      this.#upload ||= await send(this.#address("upload-begin"), new URLSearchParams(), signal, () => {});
      await this.#putParts(signal);
      const parts = new URLSearchParams(this.#etags.map((etag) => ["etag", etag]));
      await send(this.#address("upload-complete"), parts, signal, () => {});
      this.#upload = "";
    } catch (error) {
      if (signal.aborted || (error instanceof Refusal && error.status === 404)) this.discard();
      throw error;
    }
  }

  /** Frees the stored parts, even while the page closes. */
  discard() {
    if (this.#upload) navigator.sendBeacon(this.#address("upload-abort"));
    [this.#upload, this.#etags, this.sent] = ["", [], 0];
  }

  /** @param {string} page */
  #address(page) {
    return `${page}?${new URLSearchParams({ ...this.params, upload: this.#upload, replace: this.mayReplace ? "1" : "" })}`;
  }

  /** @param {AbortSignal} signal */
  async #putParts(signal) {
    const size = Math.max(minPartSize, Math.ceil(this.file.size / maxParts));
    let next = 0;
    /** @type {unknown} */
    let failure;
    const work = async () => {
      while (!failure && next * size < this.file.size) {
        const i = next++;
        this.#etags[i] ??= await this.#put(`${this.#address("upload")}&part=${i + 1}`, this.file.slice(i * size, (i + 1) * size), signal);
      }
    };
    await Promise.all(Array.from({ length: maxRequests }, () => work().catch((error) => (failure ??= error))));
    if (failure) throw failure;
  }

  /**
   * @param {string} address
   * @param {Blob} body
   * @param {AbortSignal} signal
   */
  #put(address, body, signal) {
    let counted = 0;
    return send(address, body, signal, (bytes) => {
      this.sent += bytes - counted;
      counted = bytes;
    });
  }
}
