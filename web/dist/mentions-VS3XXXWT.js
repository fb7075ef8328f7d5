import{lb as o,mb as r}from"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{r as findMentions,o as listSegments};
