// The schemas that a topic's records should have.
import { get } from "./api.js";

/** @typedef {{key?: SchemaVersion, value?: SchemaVersion}} TopicSchemas */

/** The latest versions of TOPIC-key and TOPIC-value. @param {string} topic @returns {Promise<TopicSchemas>} */
export async function topicSchemas(topic) {
  /** @type {{subjects: SchemaVersion[]}} */
  const { subjects } = await get("subjects", { prefix: `${topic}-` });
  const [key, value] = ["key", "value"].map((field) => subjects.find(({ subject }) => subject === `${topic}-${field}`));
  return { key, value };
}
