import{a as o,b as r,c as m,d as p}from"./chunk-MJNCLJME.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
