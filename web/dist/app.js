import"./chunk-4WTJ53B7.js";
