import"./chunk-APAAW2RJ.js";
