import"./chunk-K72ICU72.js";
