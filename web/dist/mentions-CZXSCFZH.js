import{lb as o,mb as r}from"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{r as findMentions,o as listSegments};
