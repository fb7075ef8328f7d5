import"./chunk-342BMCD7.js";
