import{a as o,b as r,c as m,d as p}from"./chunk-HMC45PAS.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
