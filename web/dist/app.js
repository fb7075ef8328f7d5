import"./chunk-VCKTUASZ.js";
