// Copies the settings of drivers, which hide passwords in members that cannot be enumerated.

/** Returns a shallow copy with some other values. @param {object} original @param {object} changes @returns {any} */
const copyWith = (original, changes) =>
  Object.create(Object.getPrototypeOf(original), {
    ...Object.getOwnPropertyDescriptors(original),
    ...Object.getOwnPropertyDescriptors(changes),
  });

exports.copyWith = copyWith;
