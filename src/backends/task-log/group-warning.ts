/**
 * Follows each advice to choose another consumer group. That advice is right for a second service. A staging cell that
 * took it would run production's tasks, and send their follow-ups into production's topics.
 */
export const OTHER_GROUP_WARNING =
  "But another group runs every task again, so another environment, such as staging, needs other topics too";
