import"./chunk-FEI2WBHA.js";
